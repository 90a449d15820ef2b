// Parses a request path into its run, agent and upstream. Ambiguous paths are rejected: if the sidecar and the upstream
// read a path differently, a call could bypass a limit or a restriction.

import { MAX_PATH_LENGTH } from '../../core/call/call.ts';
import {
  GOOGLE_ENDING,
  type LooseUrls,
  type ProviderAddress,
  providerOf,
  RUN_ID,
  RUN_PREFIX,
} from '../../lib/agent-env/base-urls.ts';
import { NAME } from '../../lib/runtime/name-parsers.ts';
import { PATH_WITH_ARN } from '../protocol/bedrock/route.ts';
import { FREE_METHODS } from '../protocol/route.ts';
import type { UpstreamPaths } from './upstream.ts';

/** The destination of a request. */
export type RequestTarget =
  /**
   * `path` is the path at the provider, without the query, such as `/v1/chat/completions`. `below` selects one of the
   * upstream's path prefixes, and `pathAndQuery` is appended to that prefix.
   */
  | {
      readonly kind: 'upstream';
      readonly agent: string | undefined;
      /** The run id from the client's base URL. */
      readonly run?: string | undefined;
      readonly upstream: string;
      /** The name of the upstream's address, such as `openai.1`. A provider may have several. */
      readonly address: string;
      readonly path: string;
      readonly below: keyof UpstreamPaths;
      readonly pathAndQuery: string;
      /** Whether the client used the upstream's real URL through the forward proxy, rather than a sidecar path. */
      readonly isAbsolute?: boolean;
    }
  /** One of the sidecar's own endpoints. `path` is the part after the run and the agent, for example `/v1/limits`. */
  | {
      readonly kind: 'own';
      readonly agent: string | undefined;
      readonly run?: string | undefined;
      readonly path: string;
    }
  /** `problem` is a message for the caller. */
  | { readonly kind: 'invalid'; readonly problem: string };

/** A request to an upstream. */
export type UpstreamTarget = Extract<RequestTarget, { kind: 'upstream' }>;

/** A request to one of the sidecar's own endpoints. */
export type OwnTarget = Extract<RequestTarget, { kind: 'own' }>;

/** These methods are free on any path, and are forwarded with the path that the client wrote. */
const READS: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS']);

/**
 * Percent-encoded slashes, backslashes, percent signs, control characters and unreserved characters (letters, digits,
 * `-._~`). Normal clients do not send them, and servers disagree on their meaning.
 */
const DISGUISED = /%(?:2[5def]|3\d|[46][1-9a-f]|5[0-9acf]|7[0-9aef]|[01][0-9a-f])/i;
/**
 * Like DISGUISED, but for a path that contains an id, such as `qwen%2Fqwen3-8b`. Encoded slashes are allowed. Encoded
 * percent signs are allowed too, unless they are double encoding.
 */
const DISGUISED_ID = /%(?:2[de]|25[0-9a-f]{2}|3\d|[46][1-9a-f]|5[0-9acf]|7[0-9aef]|[01][0-9a-f])/i;
const PLAIN_PATH = /^\/[\x21-\x7e]*$/;

/** The longest request target, in bytes, including its path. */
const MAX_TARGET_BYTES = MAX_PATH_LENGTH;

type Providers = readonly ProviderAddress[];

/**
 * Parses a request target. After `[/run/ID][/@agent]` comes `/PROVIDER/…`, `/upstream/NAME/…`, or one of the sidecar's
 * own paths under `/v1/`.
 */
export function parseTarget(providers: Providers, method: string, url: string): RequestTarget {
  if (url.length > MAX_TARGET_BYTES) return invalid(`The path is longer than ${MAX_TARGET_BYTES} bytes.`);
  const queryAt = url.indexOf('?');
  const path = queryAt < 0 ? url : url.slice(0, queryAt);
  const query = queryAt < 0 ? '' : url.slice(queryAt);
  const problem = problemOf(path);
  if (problem !== undefined) return invalid(problem);
  const caller = callerOf(path);
  if (typeof caller === 'string') return invalid(caller);
  const { agent, run, rest } = caller;
  const location = locationOf(providers, method, rest);
  if (typeof location === 'string') return invalid(location);
  if (isDisguised(path, location !== undefined && hasId(providers, method, location)))
    return invalid(DISGUISE);
  if (location === undefined) return { kind: 'own', agent, run, path: rest };
  const { upstream, address, path: pathThere, below, sent } = location;
  return {
    kind: 'upstream',
    agent,
    run,
    upstream,
    address,
    path: pathThere,
    below,
    pathAndQuery: sent + query,
  };
}

/** Splits the run and the agent from the rest of the path. If they are invalid, returns an error message. */
function callerOf(path: string): (Pick<OwnTarget, 'agent' | 'run'> & { readonly rest: string }) | string {
  const at = path.startsWith(RUN_PREFIX) ? endOfSegment(path, RUN_PREFIX.length) : 0;
  const run = at === 0 ? undefined : path.slice(RUN_PREFIX.length, at);
  if (run !== undefined && !RUN_ID.test(run))
    return 'Invalid run id after /run/ in the path: must consist of at most 256 letters, digits, ".", "_", ":" and "-".';
  const end = path.startsWith('/@', at) ? endOfSegment(path, at + 2) : at;
  const agent = end === at ? undefined : path.slice(at + 2, end);
  if (agent !== undefined && !NAME.test(agent))
    return 'Invalid agent name in the path: must consist of at most 63 letters, digits, ".", "_" and "-".';
  return { agent, run, rest: path.slice(end) };
}

/**
 * `below` selects one of the upstream's path prefixes. `sent` is the part of the request path that is appended to that
 * prefix.
 */
type UpstreamLocation = Pick<UpstreamTarget, 'upstream' | 'address' | 'path' | 'below'> & {
  readonly sent: string;
};

/**
 * Finds the upstream that the path names. Returns an error message if the name is invalid, and undefined if the path
 * names no upstream.
 */
function locationOf(
  providers: Providers,
  method: string,
  path: string,
): UpstreamLocation | string | undefined {
  const address = path.slice(1, endOfSegment(path, 1));
  const below = path.slice(address.length + 1);
  if (address === 'upstream') return namedLocation(providers, below);
  const provider = providerOf(providers, address);
  return provider && providerLocation(provider, { address, below, isRead: READS.has(method) });
}

/**
 * Whether the path may contain an encoded id. That is allowed only for reads and deletions at a provider, and for
 * Bedrock ARNs. Tool and model calls are excluded, because limits match them by path.
 */
function hasId(providers: Providers, method: string, { address, path }: UpstreamLocation): boolean {
  return (
    (FREE_METHODS.has(method) && providerOf(providers, address) !== undefined) || PATH_WITH_ARN.test(path)
  );
}

/** The part of a path after the provider's address. */
type ProviderPath = { readonly address: string; readonly below: string; readonly isRead: boolean };

/** Resolves a path at a provider. Returns undefined if it does not belong to that provider. */
function providerLocation(
  provider: ProviderAddress,
  { address, below, isRead }: ProviderPath,
): UpstreamLocation | undefined {
  const { name: upstream, version, isVersionInBaseUrl, looseUrls } = provider;
  if (looseUrls !== undefined) return looseLocation({ upstream, address }, looseUrls, below);
  const hasVersion = below === version || below.startsWith(`${version}/`);
  if (isVersionInBaseUrl && hasVersion)
    return { upstream, address, path: below, below: 'base', sent: below.slice(version.length) };
  // Reads need no version, for example `HEAD /api/hello`, or `GET /health` at a local server.
  if (hasVersion || isRead)
    return {
      upstream,
      address,
      path: below || '/',
      below: isVersionInBaseUrl ? 'root' : 'base',
      sent: below,
    };
  if (isVersionInBaseUrl || below === '') return undefined;
  // Older clients omit the version, but the provider requires it.
  const path = version + below;
  return { upstream, address, path, below: 'base', sent: path };
}

/** Resolves a path for a provider that accepts any path. It is forwarded unchanged. */
function looseLocation(
  names: Pick<UpstreamLocation, 'upstream' | 'address'>,
  { rootPaths }: LooseUrls,
  path: string,
): UpstreamLocation {
  const sent = path.startsWith(`${GOOGLE_ENDING}/`) ? path.slice(GOOGLE_ENDING.length) : path;
  return { ...names, path: sent || '/', below: rootPaths.test(sent) ? 'root' : 'base', sent };
}

/** Parses `/NAME/...`. Returns an error message if the name is invalid, and undefined if the path is empty. */
function namedLocation(providers: Providers, below: string): UpstreamLocation | string | undefined {
  if (below === '') return undefined;
  const address = below.slice(1, endOfSegment(below, 1));
  if (!NAME.test(address)) return 'The upstream name in the path is missing or invalid.';
  const path = below.slice(address.length + 1) || '/';
  return {
    upstream: providerOf(providers, address)?.name ?? address,
    address,
    path,
    below: 'base',
    sent: path,
  };
}

function problemOf(path: string): string | undefined {
  if (!PLAIN_PATH.test(path)) return 'The path must begin with "/" and contain only printable ASCII.';
  if (path.includes('\\') || path.includes('#')) return 'The path must not contain "\\" or "#".';
  if (path.includes('//')) return 'The path must not contain empty segments ("//").';
  return DOTS.test(path) ? 'The path must not contain "." or ".." segments.' : undefined;
}

const DOTS = /\/\.\.?(?:[;/]|$)/;
const DISGUISE =
  'The path must not contain percent-encoded letters, digits, "-._~", slashes, percent signs or control characters.';

function isDisguised(path: string, hasId: boolean): boolean {
  if (!path.includes('%')) return false;
  return hasId ? DISGUISED_ID.test(path) || DOTS.test(path.replaceAll(/%2f/gi, '/')) : DISGUISED.test(path);
}

function endOfSegment(path: string, from: number): number {
  const slash = path.indexOf('/', from);
  return slash < 0 ? path.length : slash;
}

function invalid(problem: string): RequestTarget {
  return { kind: 'invalid', problem };
}
