// Reads the base URLs and the proxy that a container had before injection. Injection must not send prompts and keys to
// a different host, so it never guesses a value.

import { defaultOrigin } from '../../core/providers/catalog.ts';
import {
  hasSeparateVariables,
  type ProviderAddress,
  rootOf,
  type Variables,
} from '../../lib/agent-env/base-urls.ts';
import { AWS_KEY_VARIABLES, PROXY_VARIABLES } from '../../lib/agent-env/container-variables.ts';
import { parseUpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { beginsWith, type CopiedVariable, copyVariable } from './definitions.ts';
import type { Container } from './pod.ts';

/** One of a container's variables, as the sidecar gets it. */
export type OwnVariable = CopiedVariable & { readonly name: string };

/** The original variables of a container, or why the sidecar cannot use them. */
type OwnVariables =
  | { readonly kind: 'known'; readonly variables: readonly OwnVariable[] }
  | { readonly kind: 'unusable'; readonly problem: string };

/** What a container's variables say about one provider's endpoint. */
export type ProviderEndpoint =
  | OwnVariables
  /** The user has pointed a base URL at the sidecar. */
  | { readonly kind: 'sidecar' }
  /** The container seems to use the provider, but no variable has its address. */
  | { readonly kind: 'missing'; readonly problem: string };

/** Placeholder for a value that is only resolved at runtime. */
const REFERENCE = '?';

const SIDECAR_REFERENCE = '$(FLYBALL_URL)';

/** Returns the variables listed in the container's `env`. The contents of `envFrom` are unknown at injection time. */
export function namedVariables({ env }: Container): Variables {
  return Object.fromEntries(
    (env ?? []).map(({ name, value, valueFrom }) => [name, valueFrom ? REFERENCE : value]),
  );
}

/** Whether the container runs the provider's server, which uses the same variable as its listen address. */
export function isServerOf(container: Container, provider: ProviderAddress): boolean {
  const { serverImage, looseUrls, baseUrlVariables } = provider;
  const env = namedVariables(container);
  const listens = (value = ''): boolean => value !== '' && looseUrls?.complete?.(value) === undefined;
  return (
    serverImage !== undefined &&
    (serverImage.test(container.image ?? '') || baseUrlVariables.some((name) => listens(env[name])))
  );
}

function isSet(env: Container['env'], name: string): boolean {
  const own = env?.findLast((variable) => variable.name === name);
  return Boolean(own?.value) || own?.valueFrom !== undefined;
}

/** The variables that set one provider's endpoint. `sidecar` is the sidecar's origin. */
export function ownAddress(
  container: Container,
  provider: ProviderAddress,
  sidecar: string,
): ProviderEndpoint {
  const { catalog, url = catalog && defaultOrigin(catalog), derivedUrl, baseUrlVariables } = provider;
  const own = ownBaseUrls(container, provider, sidecar);
  if (own.kind !== 'known' || baseUrlVariables.some((name) => isSet(container.env, name))) return own;
  const parts = variablesOf(container, derivedUrl?.variables ?? []);
  const problem = firstProblem(parts);
  if (problem !== undefined) return { kind: 'unusable', problem };
  const named = parts.filter(({ name }) => isSet(container.env, name));
  const values = Object.fromEntries(named.map((each) => [each.name, literalOf(each)]));
  const isKnown =
    Object.values(values).includes(undefined) || (derivedUrl?.toUrl(values) ?? url) !== undefined;
  if (isKnown) return { kind: 'known', variables: [...own.variables, ...parts] };
  const names = [baseUrlVariables[0], ...(derivedUrl?.variables ?? [])].join(' or ');
  return {
    kind: 'missing',
    problem: names ? `its env has no address in ${names}` : 'its address is unknown',
  };
}

/** The base URLs for one provider. `sidecar` is the sidecar's origin, which a user may have set by hand. */
function ownBaseUrls(container: Container, provider: ProviderAddress, sidecar: string): ProviderEndpoint {
  const { baseUrlVariables } = provider;
  // Only these variables are overridden, so the others do not matter.
  const named = hasSeparateVariables(provider)
    ? baseUrlVariables.filter((name) => isSet(container.env, name))
    : [];
  const variables = variablesOf(container, named.length > 0 ? named : baseUrlVariables);
  const starts = [`${sidecar}/`, `${sidecar.replace('127.0.0.1', 'localhost')}/`, SIDECAR_REFERENCE];
  const isRouted = ({ name }: OwnVariable): boolean => beginsWith(container, name, starts);
  const names = variables.map(({ name }) => name).join(' and ');
  const different = { kind: 'unusable', problem: `${names} name different addresses` } as const;
  const leadsElsewhere = (each: OwnVariable): boolean => !isRouted(each) && isSet(container.env, each.name);
  if (variables.some(isRouted)) return variables.some(leadsElsewhere) ? different : { kind: 'sidecar' };
  const problem = firstProblem(variables, (value) => baseUrlProblem(value, provider));
  if (problem !== undefined) return { kind: 'unusable', problem };
  const literals = variables.flatMap((each) => literalOf(each) ?? []);
  const roots = new Set(literals.map((value) => rootOf(provider, value)));
  return roots.size <= 1 ? { kind: 'known', variables } : different;
}

/** Returns the provider's base URL variables that `env` does not set, and that `envFrom` may. */
export function inheritedBaseUrls(
  container: Container,
  { baseUrlVariables }: ProviderAddress,
): OwnVariable[] {
  const isInEnv = (name: string): boolean => container.env?.some((each) => each.name === name) === true;
  return variablesOf(
    container,
    baseUrlVariables.filter((name) => !isInEnv(name)),
  );
}

/** Returns the container's proxy variables, which apply to all providers. Omits those that name the sidecar itself. */
export function ownProxy(container: Container): OwnVariables {
  const names = PROXY_VARIABLES.filter((name) => !beginsWith(container, name, [SIDECAR_REFERENCE]));
  const variables = variablesOf(container, names);
  const problem = firstProblem(variables.filter(({ name }) => name.toUpperCase() !== 'NO_PROXY'));
  return problem === undefined ? { kind: 'known', variables } : { kind: 'unusable', problem };
}

/**
 * Returns the container's AWS keys, which the sidecar uses to verify and re-sign its requests. Returns none if they
 * cannot be copied.
 */
export function ownAwsKeys(container: Container): readonly OwnVariable[] {
  const variables = variablesOf(container, AWS_KEY_VARIABLES);
  return firstProblem(variables) === undefined ? variables : [];
}

function variablesOf(container: Container, names: readonly string[]): OwnVariable[] {
  return names
    .map((name) => ({ name, ...copyVariable(container, name) }))
    .filter(({ definitions }) => definitions.length > 0);
}

/** `check` finds further problems in a literal value. */
function firstProblem(
  variables: readonly OwnVariable[],
  check: (value: string) => string | undefined = () => undefined,
): string | undefined {
  for (const { name, definitions, problem: ofCopy } of variables) {
    const value = definitions[0]?.value;
    const problem = ofCopy ?? (value === undefined ? undefined : check(value));
    if (problem !== undefined) return `${name} ${problem}`;
  }
  return undefined;
}

/** The sidecar checks a URL with references when it starts, because only then is all of it known. */
function baseUrlProblem(value: string, { looseUrls }: ProviderAddress): string | undefined {
  if (hasReferences(value)) return /[?@]/.test(value) ? 'contains a query string or a password' : undefined;
  const parsed = parseUpstreamUrl(looseUrls?.complete?.(value) ?? value);
  return parsed.kind === 'invalid' ? parsed.problem : undefined;
}

/** The variable's value, or undefined if it is known only at runtime. */
function literalOf({ definitions: [first] }: OwnVariable): string | undefined {
  return hasReferences(first?.value ?? '') ? undefined : first?.value;
}

function hasReferences(value: string): boolean {
  return value.includes('$(');
}
