// What a request is: by its protocol, else by the row of its service.

import { rememberLast } from '../../core/common/remember-last.ts';
import type { Route, Service } from './protocol.ts';

const FREE: Route = { kind: 'free' };

/** May cost tokens or dollars that we cannot read. */
export const PAID: Route = { kind: 'unparsed', paid: true };

/** Methods that read or delete what is there. */
export const FREE_METHODS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'DELETE', 'OPTIONS']);

const DISGUISED: Route = {
  kind: 'invalid',
  problem: 'The path of a model call must be written exactly as the API has it.',
};

/** What says what a request is. */
type Routes = Pick<Service, 'protocol' | 'version' | 'freePosts'>;

/**
 * `path` is the path at the service, without query, with or without its version. One that is no model call as it stands, and could be
 * one to a lenient server, is invalid.
 */
export const routeOf = rememberLast((service: Routes, method: string, path: string): Route => {
  const route = readRoute(service, method, path);
  // An id in the path may hold slashes, unless a server that decodes them would take it for something else.
  if (route.kind === 'free' && path.includes('%')) {
    const decoded = readRoute(service, method, path.replaceAll(/%2f/gi, '/'));
    return decoded.kind === 'free' ? route : DISGUISED;
  }
  if (route.kind !== 'unparsed' || !route.paid) return route;
  return readRoute(service, method, lenientPath(path)).kind === 'metered' ? DISGUISED : route;
});

function readRoute({ protocol, version, freePosts }: Routes, method: string, path: string): Route {
  const below = path.startsWith(`${version}/`) ? path.slice(version.length) : path;
  const route = protocol.route(method, below);
  if (route !== undefined) return route;
  const isFree = method === 'POST' ? freePosts.some((free) => free.test(below)) : FREE_METHODS.has(method);
  return isFree ? FREE : PAID;
}

/** A path as a lenient server might read it: in any case, without parameters, without a slash at its end. */
function lenientPath(path: string): string {
  return path
    .toLowerCase()
    .replaceAll(/;[^/]*/g, '')
    .replace(/\/+$/, '');
}
