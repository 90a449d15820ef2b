// Finds the user's other sidecars that lie between a new sidecar and its upstreams. Sidecars are chained in a nested
// run, and when the shell's base URLs point at `flyball serve`.

import type { Call } from '../../core/call/call.ts';
import { providerAtHost } from '../../core/providers/hosts.ts';
import type { NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import { isUnderCapture } from '../../lib/agent-env/capture-variables.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { findLocalSidecars, type LocalSidecar } from '../machine/registry.ts';

export type OuterSidecar = LocalSidecar & {
  /** The upstreams that point at this sidecar. */
  readonly upstreams: readonly string[];
  /** True for an enclosing run that also captures calls at the providers' real addresses. */
  readonly captures: boolean;
};

/**
 * Returns the registered sidecars that this process's calls pass through, because they are one of its upstreams or
 * govern it. `named` upstreams take precedence over `builtIn` ones.
 */
export function findOuterSidecars(
  env: NodeJS.ProcessEnv,
  builtIn: ReadonlyMap<string, URL>,
  named: NamedUpstreams = new Map(),
): OuterSidecar[] {
  const urls = [...new Map([...builtIn, ...named])];
  const isCaptured = isUnderCapture(env);
  return findLocalSidecars(env).flatMap((sidecar) => {
    const port = Number(sidecar.origin.port);
    const upstreams = urls.filter(([, url]) => isSidecarAt(url, port)).map(([name]) => name);
    const captures = isCaptured && isSidecarAt(URL.parse(env.FLYBALL_URL ?? ''), port);
    return upstreams.length > 0 || captures ? [{ ...sidecar, upstreams, captures }] : [];
  });
}

/** Whether an allowed call passes through this sidecar. Its name does not decide: a captured call goes to its real host. */
export function receives(
  { origin, upstreams, captures }: OuterSidecar,
  call: Pick<Call, 'origin' | 'upstream'>,
): boolean {
  const url = URL.parse(call.origin ?? '');
  if (url === null) return upstreams.includes(call.upstream);
  return isSidecarAt(url, Number(origin.port)) || (captures && providerAtHost(url.hostname) !== undefined);
}

/** Returns a one-line note on which calls also pass through this outer sidecar. */
export function describeOuter({ name, origin, upstreams, captures }: OuterSidecar): string {
  const route = captures
    ? `calls also pass through ${name}, so its limits apply too`
    : `the limits of ${name} apply only to calls that use the base URL of ${upstreams.join(', ')}`;
  return `flyball: ${route}. To count each call there once, run with --join ${origin.origin}\n`;
}

/** Whether an enclosing run has the always-on policies, but does not govern the calls to some of these addresses. */
export function escapesAlwaysOn(env: NodeJS.ProcessEnv, urls: readonly URL[]): boolean {
  const url = URL.parse(env.FLYBALL_URL ?? '');
  const outers = url === null ? [] : findOuterSidecars(env, new Map([['enclosing', url]]));
  const enclosing = outers.filter(({ isAlwaysOn }) => isAlwaysOn);
  const isGoverned = ({ origin }: URL): boolean =>
    enclosing.some((outer) => receives(outer, { origin, upstream: '' }));
  return enclosing.length > 0 && !urls.every(isGoverned);
}

/** Returns a warning if an enclosing run does not govern the calls to some of these addresses. */
export function describeEscapes(env: NodeJS.ProcessEnv, urls: readonly URL[]): string[] {
  if (urls.length === 0 || env.FLYBALL_URL === undefined) return [];
  return findOuterSidecars(env, new Map()).flatMap((outer) => {
    const hosts = urls
      .filter(({ origin }) => !receives(outer, { origin, upstream: '' }))
      .map(({ host }) => host);
    return hosts.length === 0
      ? []
      : `calls to ${[...new Set(hosts)].join(', ')} may bypass ${outer.name}, and so its limits: start this run outside it`;
  });
}
