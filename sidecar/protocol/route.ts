// Classifies a request by method and path. The protocol decides first, then the service's `freePosts` and the method.

import { rememberLast } from '../../core/common/remember-last.ts';
import type { Route, Service } from './protocol.ts';

const FREE: Route = { kind: 'free' };

/** A route that may cost tokens or dollars that the sidecar cannot read. */
export const PAID: Route = { kind: 'unparsed', paid: true };

/** Methods that only read or delete. */
export const FREE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS']);

const DISGUISED: Route = {
  kind: 'invalid',
  problem: 'The path of a model call must match the API path exactly.',
};

/** The fields of a service that routing needs. */
type Routes = Pick<Service, 'protocol' | 'version' | 'freePosts' | 'nativePosts'>;

/**
 * Returns the route of a request. `path` has no query, and its version prefix is optional. A path is invalid if only a
 * lenient server would treat it as a model call.
 */
export const routeOf = rememberLast((service: Routes, method: string, path: string): Route => {
  const route = readRoute(service, method, path);
  // Allow encoded slashes in an id only if the route is still free after they are decoded, as some servers do.
  if (route.kind === 'free' && path.includes('%')) {
    const decoded = readRoute(service, method, path.replaceAll(/%2f/gi, '/'));
    return decoded.kind === 'free' ? route : DISGUISED;
  }
  if (route.kind !== 'unparsed' || !route.paid) return route;
  return readRoute(service, method, lenientPath(path)).kind === 'metered' ? DISGUISED : route;
});

function readRoute(
  { protocol, version, freePosts, nativePosts }: Routes,
  method: string,
  path: string,
): Route {
  if (method === 'POST' && nativePosts?.test(path)) return PAID;
  const below = path.startsWith(`${version}/`) ? path.slice(version.length) : path;
  const route = protocol.route(method, below);
  if (route !== undefined) return route;
  const isFree = method === 'POST' ? freePosts.some((free) => free.test(below)) : FREE_METHODS.has(method);
  return isFree ? FREE : PAID;
}

/** The path as a lenient server might read it: case-insensitive, without `;` parameters, without a trailing slash. */
export function lenientPath(path: string): string {
  return path
    .toLowerCase()
    .replaceAll(/;[^/]*/g, '')
    .replace(/\/+$/, '');
}
