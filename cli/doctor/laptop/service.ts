// Detects whether the shell's base URLs point at a `flyball serve` process, as set up in
// docs/guides/recipes.md#always-on.

import { join } from 'node:path';
import { CALL_PORT } from '../../../lib/agent-env/ports.ts';
import { isSidecarAt } from '../../../sidecar/upstream/forwarding-loop.ts';
import { ownUpstreams } from '../../serve/environment.ts';
import { findOuterSidecars } from '../../serve/outer-sidecars.ts';
import { SERVE_NAME } from '../../serve/shared-state.ts';

type Service = {
  /** The address of the service. If the service from the always-on recipe is down, this is its expected address. */
  readonly origin: URL;
  /** The policy path from the always-on recipe, or undefined if the service was not set up with that recipe. */
  readonly policies: string | undefined;
};

/** The service that governs this shell's programs; undefined if there is none. */
export function findService(env: NodeJS.ProcessEnv): Service | undefined {
  const own = ownUpstreams(env);
  if (own.kind === 'invalid') return undefined;
  const ofRecipe = [...own.urls.values()].find(
    (url) => isSidecarAt(url, CALL_PORT) && url.pathname.startsWith('/@me/'),
  );
  if (ofRecipe !== undefined)
    return {
      origin: new URL(ofRecipe.origin),
      policies: env.HOME && join(env.HOME, '.config/flyball/policies'),
    };
  const running = findOuterSidecars(env, own.urls).find(
    ({ name, upstreams }) => name.startsWith(SERVE_NAME) && upstreams.length > 0,
  );
  return running && { origin: running.origin, policies: undefined };
}
