// Reads the base URLs and the proxy that a container had before injection. Injection must not send prompts and keys to
// a different host. So if a variable's value cannot be determined, the variable is left unchanged.

import { defaultOrigin } from '../../core/providers/catalog.ts';
import {
  hasSeparateVariables,
  type ProviderAddress,
  rootOf,
  type Variables,
} from '../../lib/agent-env/base-urls.ts';
import { AWS_KEY_VARIABLES, PROXY_VARIABLES } from '../../lib/agent-env/container-variables.ts';
import { parseUpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import type { Container, EnvSource, EnvVariable } from './pod.ts';

/** The value of a variable, or a reference to it. */
type Definition = Omit<EnvVariable, 'name'>;

/** A variable and its candidate definitions. The first one that exists applies. */
export type OwnVariable = readonly [name: string, definitions: readonly Definition[]];

/** The original variables of a container. */
export type OwnVariables =
  | { readonly kind: 'known'; readonly variables: readonly OwnVariable[] }
  /** The container must stay unchanged. `problem` explains why, and is undefined if this is what the user intended. */
  | { readonly kind: 'unknown'; readonly problem: string | undefined };

/** Placeholder for a value that is only resolved at runtime. */
const REFERENCE = '?';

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
export function ownAddress(container: Container, provider: ProviderAddress, sidecar: string): OwnVariables {
  const { catalog, url = catalog && defaultOrigin(catalog), derivedUrl, baseUrlVariables } = provider;
  const own = ownBaseUrls(container, provider, sidecar);
  if (own.kind === 'unknown' || baseUrlVariables.some((name) => isSet(container.env, name))) return own;
  const parts = variablesOf(container, derivedUrl?.variables ?? []);
  const problem = firstProblem(parts, referenceProblem);
  if (problem !== undefined) return { kind: 'unknown', problem };
  const named = parts.filter(([name]) => isSet(container.env, name));
  const values = Object.fromEntries(named.map(([name, [first]]) => [name, first?.value]));
  const isKnown =
    Object.values(values).includes(undefined) || (derivedUrl?.toUrl(values) ?? url) !== undefined;
  if (isKnown) return { kind: 'known', variables: [...own.variables, ...parts] };
  const names = [baseUrlVariables[0], ...(derivedUrl?.variables ?? [])].join(' or ');
  return {
    kind: 'unknown',
    problem: names ? `its env has no address in ${names}` : 'its address is unknown',
  };
}

/** The base URLs for one provider. `sidecar` is the sidecar's origin, which a user may have set by hand. */
function ownBaseUrls(container: Container, provider: ProviderAddress, sidecar: string): OwnVariables {
  const { baseUrlVariables, usedIfSet } = provider;
  // Only these variables are overridden, so the others do not matter.
  const named = hasSeparateVariables(provider)
    ? baseUrlVariables.filter((name) => isSet(container.env, name))
    : [];
  const variables = variablesOf(container, named.length > 0 ? named : baseUrlVariables);
  const values = variables.flatMap(([, definitions]) => definitions.flatMap(({ value }) => value ?? []));
  const starts = usedIfSet === undefined ? [`${sidecar}/`] : [`${sidecar}/`, '$(FLYBALL_URL)'];
  if (values.some((value) => starts.some((start) => value.startsWith(start))))
    return { kind: 'unknown', problem: undefined };
  const problem = firstProblem(variables, (definition) => baseUrlProblem(definition, provider));
  if (problem !== undefined) return { kind: 'unknown', problem };
  if (new Set(values.map((value) => rootOf(provider, value))).size <= 1) return { kind: 'known', variables };
  const names = variables.map(([name]) => name).join(' and ');
  return { kind: 'unknown', problem: `${names} name different addresses` };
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

/** Returns the container's proxy variables, which apply to all providers. */
export function ownProxy(container: Container): OwnVariables {
  const variables = variablesOf(container, PROXY_VARIABLES);
  const problem = firstProblem(
    variables.filter(([name]) => name.toUpperCase() !== 'NO_PROXY'),
    referenceProblem,
  );
  return problem === undefined ? { kind: 'known', variables } : { kind: 'unknown', problem };
}

/**
 * Returns the container's AWS keys, which the sidecar uses to verify and re-sign its requests. Returns none if they
 * cannot be copied.
 */
export function ownAwsKeys(container: Container): readonly OwnVariable[] {
  const variables = variablesOf(container, AWS_KEY_VARIABLES);
  return firstProblem(variables, referenceProblem) === undefined ? variables : [];
}

function variablesOf(container: Container, names: readonly string[]): OwnVariable[] {
  return names
    .map((name): OwnVariable => [name, definitionsOf(container, name)])
    .filter(([, definitions]) => definitions.length > 0);
}

/**
 * Returns the candidate definitions of a variable in kubelet's order of precedence: `env`, then the last `envFrom`
 * source that has the key.
 */
export function definitionsOf({ env, envFrom }: Container, name: string): Definition[] {
  const own = env?.findLast((variable) => variable.name === name);
  const sources = (envFrom ?? []).toReversed().flatMap((source) => keyOf(source, name));
  if (own === undefined) return sources;
  if (own.valueFrom === undefined) return own.value ? [{ value: own.value }] : [];
  return [{ valueFrom: own.valueFrom }, ...sources];
}

/** Returns a reference to the `envFrom` key that would define this variable. The key may not exist. */
function keyOf({ prefix = '', configMapRef, secretRef }: EnvSource, name: string): Definition[] {
  const key = name.slice(prefix.length);
  if (!name.startsWith(prefix) || key === '') return [];
  const source = (configMapRef ?? secretRef)?.name;
  const reference = { ...(source !== undefined && { name: source }), key, optional: true };
  return [
    { valueFrom: configMapRef === undefined ? { secretKeyRef: reference } : { configMapKeyRef: reference } },
  ];
}

function firstProblem(
  variables: readonly OwnVariable[],
  problemOf: (definition: Definition) => string | undefined,
): string | undefined {
  for (const [name, definitions] of variables) {
    const problem = definitions.map(problemOf).find((each) => each !== undefined);
    if (problem !== undefined) return `${name} ${problem}`;
  }
  return undefined;
}

function baseUrlProblem(definition: Definition, { looseUrls }: ProviderAddress): string | undefined {
  const problem = referenceProblem(definition);
  if (problem !== undefined || definition.value === undefined) return problem;
  const parsed = parseUpstreamUrl(looseUrls?.complete?.(definition.value) ?? definition.value);
  return parsed.kind === 'invalid' ? parsed.problem : undefined;
}

/** Reference types that resolve to the same value in every container of the pod. */
const COPIED = ['configMapKeyRef', 'secretKeyRef', 'fieldRef'];

function referenceProblem({ value, valueFrom }: Definition): string | undefined {
  if (value === undefined)
    return COPIED.some((kind) => Object.hasOwn(valueFrom ?? {}, kind)) ? undefined : 'comes from a file';
  return value.includes('$(') ? 'references other variables' : undefined;
}
