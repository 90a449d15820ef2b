// A joined sidecar hides the paths of some upstreams from a run. The run learns such a path from the first captured
// request below it.

import { digestUpstreamUrl } from '../../../lib/agent-env/upstream-url.ts';
import { toPaths, type Upstream } from '../../upstream/upstream.ts';

/** The most segments that a hidden path is assumed to have. It bounds the digests per request. */
const MAX_SEGMENTS = 32;

/** Returns the upstream with its real path if that is hidden and `path` is below it, and otherwise `upstream` itself. */
export function revealPath(upstream: Upstream, path: string): Upstream {
  const { hiddenUrlDigest, origin, service } = upstream;
  if (hiddenUrlDigest === undefined) return upstream;
  const segments = path.split('/', MAX_SEGMENTS + 1);
  // A request to a model API may be below the API's root, but outside its version.
  const base = segments
    .map((_, at) => segments.slice(0, at + 1).join('/'))
    .flatMap((prefix) => [prefix, prefix + service.version])
    .find((each) => digestUpstreamUrl(origin + each) === hiddenUrlDigest);
  return base === undefined
    ? upstream
    : { ...upstream, hiddenUrlDigest: undefined, path: base, paths: toPaths(base, service) };
}
