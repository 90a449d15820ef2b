// The only change to an agent's container: environment variables that point its SDKs at the sidecar.

import {
  agentUrl,
  baseUrls,
  type ChosenAddresses,
  type NamedUpstreams,
  type ProviderAddress,
  withLoopback,
} from '../../lib/agent-env/base-urls.ts';
import { CALL_PORT, GRPC_PORT } from '../../lib/agent-env/ports.ts';
import { type JsonPatchOperation, pointer } from './json-patch.ts';
import { namedVariables } from './own-variables.ts';
import type { Container } from './pod.ts';

/** Where containers of the pod find the sidecar. */
export const SIDECAR_ORIGIN = `http://127.0.0.1:${CALL_PORT}`;

/**
 * The variable that supplies the run id in base URLs. The pod has no name yet at injection, so the URLs reference this
 * variable and kubelet expands it.
 */
export const RUN = { name: 'FLYBALL_RUN', valueFrom: { fieldRef: { fieldPath: 'metadata.name' } } } as const;

/** The agent name and the sidecar addresses that a container's base URLs use. */
export type SidecarTarget = {
  readonly agent: string;
  readonly addresses: ChosenAddresses;
  readonly named?: NamedUpstreams | undefined;
};

export type Environment = {
  readonly variables: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
};

/** The variables that a container gets. */
export function governedVariables(
  container: Container,
  providers: readonly ProviderAddress[],
  { agent, addresses, named }: SidecarTarget,
): Environment {
  const base = agentUrl(SIDECAR_ORIGIN, agent, hasOwnRun(container.env) ? undefined : `$(${RUN.name})`);
  const variables = new Map(
    Object.entries(baseUrls(providers, base, addresses, { env: namedVariables(container), named })),
  );
  variables.set('FLYBALL_GRPC', `127.0.0.1:${GRPC_PORT}`);
  if (!canExtendNoProxy(container)) {
    const warning = `the container ${container.name} gets NO_PROXY from an external source: if a proxy is used, NO_PROXY must include 127.0.0.1`;
    return { variables, warnings: [warning] };
  }
  return { variables: new Map([...variables, ...withoutProxy(container)]), warnings: [] };
}

/**
 * Whether the container defines FLYBALL_RUN itself. Such a value could be anything, so it is not used in URLs. The
 * default session is still the pod.
 */
function hasOwnRun(env: Container['env']): boolean {
  return env?.some(({ name }) => name === RUN.name) === true;
}

/** Whether injection can add hosts to the container's NO_PROXY, in both spellings. */
export function canExtendNoProxy({ env }: Container): boolean {
  return ['NO_PROXY', 'no_proxy'].every(
    (spelling) => env?.findLast(({ name }) => name === spelling)?.valueFrom === undefined,
  );
}

/** Adds loopback to NO_PROXY in both spellings, because programs read either. */
function withoutProxy({ env, envFrom }: Container): [string, string][] {
  const upper = env?.findLast(({ name }) => name === 'NO_PROXY');
  const lower = env?.findLast(({ name }) => name === 'no_proxy');
  const own = upper?.value ?? lower?.value;
  if (own === undefined && (envFrom ?? []).length > 0) {
    // Kubelet expands references to variables that `envFrom` defines. Unresolved references stay literal, and match no
    // host.
    return [
      ['NO_PROXY', withLoopback('$(NO_PROXY),$(no_proxy)')],
      ['no_proxy', '$(NO_PROXY)'],
    ];
  }
  return [
    ['NO_PROXY', withLoopback(own)],
    ['no_proxy', withLoopback(lower?.value ?? own)],
  ];
}

/**
 * Sets variables of the container at `path`. Existing ones keep their position. New ones come first, so that the user's
 * variables may refer to them: `$(FLYBALL_URL)/upstream/mail`.
 */
export function setVariables(
  path: readonly (string | number)[],
  { env }: Container,
  variables: ReadonlyMap<string, string>,
): JsonPatchOperation[] {
  const isThere = (name: string): boolean => env?.some((variable) => variable.name === name) === true;
  const added = [
    ...(hasOwnRun(env) ? [] : [RUN]),
    ...[...variables].flatMap(([name, value]) => (isThere(name) ? [] : [{ name, value }])),
  ];
  if (env == null) return [{ op: 'add', path: pointer(...path, 'env'), value: added }];
  const replaced = env.flatMap(({ name }, position): JsonPatchOperation[] => {
    const value = variables.get(name);
    const there = pointer(...path, 'env', position);
    return value === undefined ? [] : [{ op: 'replace', path: there, value: { name, value } }];
  });
  const first = pointer(...path, 'env', 0);
  return [...replaced, ...added.reverse().map((value) => ({ op: 'add' as const, path: first, value }))];
}
