// Finds the other sidecars of this user that a new sidecar's calls will pass through. That happens in a shell that has
// the base URLs of `flyball serve`, and in a nested run.

import type { NamedUpstreams } from '../../lib/agent-env/base-urls.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { findLocalSidecars, type LocalSidecar } from '../confirm/local-sidecars.ts';
import { SERVE_NAME } from './shared-state.ts';

/**
 * `upstreams` lists the upstreams that point at this sidecar. It is empty for an enclosing run that only captures
 * calls.
 */
export type OuterSidecar = LocalSidecar & { readonly upstreams: readonly string[] };

/** The registered sidecars that are an upstream, or that govern this process. `named` upstreams replace `builtIn` ones. */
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

/** Explains in one line the effect of passing through this sidecar. `serve` only has budgets from policy files. */
export function describeOuter({ name, origin }: OuterSidecar, hasPolicyFiles: boolean): string {
  const twice =
    hasPolicyFiles || !name.startsWith(SERVE_NAME)
      ? `. A budget defined in both is charged twice: to use only that sidecar's limits, run with --join ${origin.origin}`
      : '';
  return `flyball: calls also pass through ${name}, so its limits apply too${twice}\n`;
}
