// Detects whether the shell's base URLs point at a `flyball serve` process, as set up in
// docs/guides/user-service.md#base-urls-for-an-editor.

import { isServiceUrl } from '../../always-on/service.ts';
import { ownUpstreams } from '../../local-sidecar/environment.ts';
import { findOuterSidecars } from '../../local-sidecar/outer-sidecars.ts';
import { SERVE_NAME } from '../../local-sidecar/shared-state.ts';

/** The address of the service that governs this shell's programs, even if the always-on service is down. */
export function findService(env: NodeJS.ProcessEnv): URL | undefined {
  const own = ownUpstreams(env);
  if (own.kind === 'invalid') return undefined;
  const ofRecipe = [...own.urls.values()].find(isServiceUrl);
  if (ofRecipe !== undefined) return new URL(ofRecipe.origin);
  return findOuterSidecars(env, own.urls).find(
    ({ name, upstreams }) => name.startsWith(SERVE_NAME) && upstreams.length > 0,
  )?.origin;
}
