// Finds the user's other sidecars that lie between a new sidecar and its upstreams. Sidecars are chained in a nested
// run, and when the shell's base URLs point at `flyball serve`.

import type { NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { findLocalSidecars, type LocalSidecar } from '../confirm/local-sidecars.ts';
import { SERVE_NAME } from './shared-state.ts';

/**
 * `upstreams` lists the upstreams that point at this sidecar. It is empty for an enclosing run that only captures
 * calls.
 */
export type OuterSidecar = LocalSidecar & { readonly upstreams: readonly string[] };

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
  return findLocalSidecars(env).flatMap((sidecar) => {
    const port = Number(sidecar.origin.port);
    const upstreams = urls.filter(([, url]) => isSidecarAt(url, port)).map(([name]) => name);
    const isOuter = upstreams.length > 0 || isSidecarAt(URL.parse(env.FLYBALL_URL ?? ''), port);
    return isOuter ? [{ ...sidecar, upstreams }] : [];
  });
}

/**
 * Returns a one-line note that calls also pass through this outer sidecar. If it is `flyball serve`, double charging is
 * mentioned only with policy files, because `serve` gets budgets only from those.
 */
export function describeOuter({ name, origin }: OuterSidecar, hasPolicyFiles: boolean): string {
  const twice =
    hasPolicyFiles || !name.startsWith(SERVE_NAME)
      ? `. A budget defined in both is charged twice: to use only that sidecar's limits, run with --join ${origin.origin}`
      : '';
  return `flyball: calls also pass through ${name}, so its limits apply too${twice}\n`;
}
