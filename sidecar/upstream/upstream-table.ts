// Opens all upstreams of a sidecar: the providers, and those that the user configured.

import { defaultOrigin } from '../../core/providers/catalog.ts';
import { providerOf, providersBeside, upstreamProblem } from '../../lib/agent-env/base-urls.ts';
import { knownEnvironments, PROXY_VARIABLES } from '../../lib/agent-env/container-variables.ts';
import { KEY_NAME_FORMS, type KeyName, parseKeyName } from '../../lib/agent-env/key-name.ts';
import { KEY_PLACEHOLDER } from '../../lib/agent-env/key-placeholder.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { UpstreamUrl } from '../../lib/runtime/name-parsers.ts';
import { type Egress, type ProxySettings, proxyFromEnv } from '../../lib/runtime/outbound/egress.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import type { Service } from '../protocol/protocol.ts';
import { OTHER_SERVICE, type Provider } from '../protocol/providers.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Transfer,
} from '../transport/http1/dispatcher.ts';
import { dispatchWithFallback } from './fallback.ts';
import { KeyedDispatcher } from './keyed-dispatcher.ts';
import { PodCas } from './pod-cas.ts';
import { ProviderKey } from './provider-key.ts';
import { findRelay } from './relay-client.ts';
import { type StoredKey, StoredKeys } from './stored-keys.ts';
import { createUpstream, type Upstream, type UpstreamOptions } from './upstream.ts';

/** The upstreams by name. `close` closes their connections. */
export type UpstreamTable = {
  readonly upstreams: ReadonlyMap<string, Upstream>;
  /** The default upstreams of the catalog's providers, for names that are not in `upstreams`. Opened on first use. */
  readonly catalog: { get(name: string): Upstream | undefined };
  readonly isForwardProxy: boolean;
  /** The active providers. A provider is excluded if another upstream uses its name. */
  readonly providers: readonly Provider[];
  /** The connection options for the upstreams. */
  readonly options: UpstreamOptions;
  /** Set when running with `flyball run --hold-keys`. The keys are already attached to `upstreams`. */
  readonly heldKeys?: StoredKeys;
  close(): Promise<void>;
};

/** The names of the upstreams that `openUpstreams` opens for services other than model providers. */
export function toolServerNames(
  settings: SidecarSettings,
  known: readonly Provider[],
  builtIn: ReadonlyMap<string, URL>,
): string[] {
  const providers = providersBeside(known, settings.upstreams);
  return [...new Map<string, UpstreamUrl>([...builtIn, ...(settings.upstreams ?? [])])].flatMap(
    ([name, url]) => (serviceOf({ known, providers }, name, url) === OTHER_SERVICE ? name : []),
  );
}

/**
 * Opens every upstream. If a name is defined more than once, the settings take precedence, then `builtIn`, then the
 * providers' default URLs.
 * @throws Problem (INVALID) if a provider is configured under a name that would prevent its calls from being parsed, or
 * if the certificates or a proxy URL cannot be read.
 */
export function openUpstreams(
  settings: SidecarSettings,
  known: readonly Provider[],
  builtIn: ReadonlyMap<string, URL>,
  log: Pick<Log, 'warn'>,
): UpstreamTable {
  const upstreams = new Map<string, Upstream>();
  const dispatchers = new Map<string, Upstream['dispatcher']>();
  const options = toUpstreamOptions(settings, log);
  const providers = providersBeside(known, settings.upstreams);
  const usual = providers.flatMap(({ name, url }) => (url === undefined ? [] : [[name, url] as const]));
  const own = [...builtIn].filter(([name]) => providerOf(known, name) === providerOf(providers, name));
  for (const [name, url] of new Map<string, UpstreamUrl>([...usual, ...own, ...(settings.upstreams ?? [])])) {
    const service = serviceOf({ known, providers }, name, url);
    const pool = service.regions?.globalOrigin === url.origin ? `regions of ${url.origin}` : url.origin;
    const upstream = createUpstream(name, withVersion(url, service, providerOf(providers, name)), service, {
      ...options,
      dispatcher: dispatchers.get(pool),
    });
    dispatchers.set(pool, upstream.dispatcher);
    const provider = providerOf(providers, name);
    const isAssumed = provider?.url?.origin === url.origin && !settings.upstreams?.has(provider.name);
    const assumedProvider = isAssumed ? provider.name : undefined;
    upstreams.set(
      name,
      findingVersion({ ...upstream, assumedProvider, hiddenUrlDigest: url.hiddenUrlDigest }),
    );
  }
  const isForwardProxy = settings.forwardProxy;
  const opened = new Map<string, Upstream>();
  const catalog = onDemand(opened, (name) => {
    const provider = providers.find((each) => each.name === name);
    const url = provider?.catalog && URL.parse(defaultOrigin(provider.catalog) ?? '');
    if (!provider || !url) return undefined;
    const upstream = createUpstream(name, url, provider, options);
    dispatchers.set(name, upstream.dispatcher);
    return isForwardProxy ? { ...upstream, proxiedHost: url.hostname } : upstream;
  });
  addKeys({ upstreams, opened, catalog, providers }, settings, log);
  const close = async (): Promise<void> => {
    await Promise.all([...dispatchers.values()].map((dispatcher) => dispatcher.destroy()));
  };
  return { upstreams, catalog, isForwardProxy, providers, options, close };
}

/** The upstreams while they are being opened. `opened` has those of the catalog. */
type OpeningTable = Pick<UpstreamTable, 'catalog' | 'providers'> &
  Readonly<Record<'upstreams' | 'opened', Map<string, Upstream>>>;

/** @throws Problem (INVALID) if a key names no upstream, or an upstream has two keys. */
function addKeys(
  { upstreams, opened, catalog, providers }: OpeningTable,
  settings: SidecarSettings,
  log: Pick<Log, 'warn'>,
): void {
  const { keyRoutes: openRoutes = [] } = settings;
  for (const [address, { form, file }] of readKeyFiles(settings)) {
    const provider = providerOf(providers, address);
    const meant = upstreams.get(address) ?? catalog.get(address);
    if (meant === undefined) throw invalidKeys(`${address} is not the address of a provider or an upstream`);
    const dispatcher = new KeyedDispatcher(meant.dispatcher, {
      openRoutes,
      service: provider ?? meant.service,
      form,
      placeholder: KEY_PLACEHOLDER,
      source: new ProviderKey(provider?.name ?? address, file, log),
    });
    const keyed = { ...meant, dispatcher };
    if (provider === undefined) upstreams.set(address, keyed);
    else for (const each of [upstreams, opened]) shareKey(each, keyed, provider, !upstreams.has(address));
  }
}

/** Returns each key's file and form, by the address of its upstream. */
function readKeyFiles({ providerKeys }: SidecarSettings) {
  const files = new Map<string, Pick<KeyName, 'form'> & { readonly file: string }>();
  for (const [written, file] of providerKeys ?? []) {
    const name = parseKeyName(written);
    if (name === undefined) throw invalidKeys(`${written} must have the form ${KEY_NAME_FORMS}`);
    if (files.has(name.upstream)) throw invalidKeys(`${name.upstream} has more than one key`);
    files.set(name.upstream, { form: name.form, file });
  }
  return files;
}

function invalidKeys(problem: string): Problem {
  return new Problem('INVALID', `FLYBALL_PROVIDER_KEYS: ${problem}`);
}

function onDemand(opened: Map<string, Upstream>, open: (name: string) => Upstream | undefined) {
  const get: typeof open = (name) => {
    const upstream = opened.get(name) ?? open(name);
    if (upstream !== undefined) opened.set(name, upstream);
    return upstream;
  };
  return { get };
}

/** Returns the table with each key attached to the upstreams that may receive it. */
export function withStoredKeys(
  table: UpstreamTable,
  keys: readonly StoredKey[],
  settings: Pick<SidecarSettings, 'keyRoutes'>,
  log: Pick<Log, 'warn'>,
): UpstreamTable {
  const heldKeys = new StoredKeys(keys, table, settings, log);
  const upstreams = new Map([...table.upstreams].map(([name, each]) => [name, heldKeys.attach(each)]));
  const catalog = onDemand(new Map(), (name) => {
    const upstream = table.catalog.get(name);
    return upstream && heldKeys.attach(upstream);
  });
  return { ...table, upstreams, catalog, heldKeys };
}

/**
 * Returns the options for connecting to upstreams.
 * @throws Problem (INVALID) if the certificates cannot be read.
 */
export function toUpstreamOptions(settings: SidecarSettings, log: Pick<Log, 'warn'>): UpstreamOptions {
  const egress = toEgress(settings, log);
  // Node ignores a file without certificates. This is only a warning, because older versions accepted such files.
  if (egress.cas.some((text) => !/-----BEGIN [A-Z\d ]*CERTIFICATE-----/.test(text)))
    log.warn(
      '--upstream-ca contains no PEM certificate, so it has no effect; set it to a CA certificate file',
      {
        file: settings.upstreamCa ?? '',
      },
    );
  return {
    timeouts: {
      connectMs: settings.connectTimeout,
      headersMs: settings.upstreamTimeout,
      bodyMs: settings.streamTimeout,
    },
    ...egress,
  };
}

/**
 * Returns the CAs, the proxy and the relay of a sidecar.
 * @throws Problem (INVALID) if the certificates cannot be read.
 */
export function toEgress(settings: SidecarSettings, log: Pick<Log, 'warn'>): Egress {
  return {
    cas: readUpstreamCas(settings),
    podCas: settings.podCas === undefined ? undefined : new PodCas(settings.podCas.split(':'), log),
    // A proxy of the pod's own choice could connect to the addresses that the relay keeps closed.
    proxy: settings.relay === undefined ? findProxy(settings) : undefined,
    relay: findRelay(settings),
  };
}

/**
 * Appends the API version to the URL if the sidecar removes it from the client's path. This matters for servers with
 * `nativePosts`, because they use a different format at paths without `/v1`.
 */
function withVersion(url: URL, { nativePosts, version }: Service, address: Provider | undefined): URL {
  const base = url.href.replace(/\/+$/, '');
  const isNeeded = nativePosts !== undefined && address?.isVersionInBaseUrl && !base.endsWith(version);
  return isNeeded ? new URL(base + version) : url;
}

/** Allows the URL of a self-hosted model server to omit `/v1`. */
function findingVersion(upstream: Upstream): Upstream {
  const { seller, service, paths, dispatcher } = upstream;
  if (seller?.billing !== 'time' || service.nativePosts !== undefined || paths.base !== paths.root)
    return upstream;
  return { ...upstream, dispatcher: new VersionDispatcher(dispatcher, paths.base) };
}

/**
 * Reads the `--upstream-ca` file. Call it at startup, because hosts and regions are opened during calls, when the file
 * may no longer exist.
 * @throws Problem (INVALID) if the file cannot be read.
 */
export function readUpstreamCas({ upstreamCa: caFile }: Pick<SidecarSettings, 'upstreamCa'>): string[] {
  try {
    return caFile === undefined ? [] : [readTextFileSync(caFile)];
  } catch (error) {
    throw new Problem('INVALID', `failed to read CA certificates from ${caFile}`, error);
  }
}

/**
 * Returns the service of an upstream. `providers` is `known` without the providers whose names are used by other
 * upstreams.
 */
function serviceOf(
  { known, providers }: Readonly<Record<'known' | 'providers', readonly Provider[]>>,
  name: string,
  url: UpstreamUrl,
): Service {
  const named = providerOf(providers, name);
  // An optional provider's base URL variable may point to any host. Calls are parsed regardless of the host.
  const isOwn = url.api === undefined && named?.usedIfSet !== undefined;
  const problem = isOwn ? undefined : upstreamProblem(known, name, url);
  if (problem !== undefined) throw new Problem('INVALID', problem);
  return providerOf(known, url.api ?? '') ?? named ?? providerAt(providers, url) ?? OTHER_SERVICE;
}

/**
 * Gives the key of `keyed` to each of the provider's upstreams with the same URL. At a catalog provider's default host,
 * every model API without a key gets it, because agents call that host with OpenAI's and Anthropic's base URLs too.
 */
function shareKey(upstreams: Map<string, Upstream>, keyed: Upstream, provider: Provider, isDefault: boolean) {
  for (const [name, upstream] of upstreams) {
    const { origin, paths, host, dispatcher } = upstream;
    const isOwn = paths.base === keyed.paths.base && providerOf([provider], name) !== undefined;
    const isAtHost = isDefault && host?.provider === provider && !(dispatcher instanceof KeyedDispatcher);
    if (origin === keyed.origin && (isOwn || isAtHost))
      upstreams.set(name, { ...upstream, dispatcher: keyed.dispatcher });
  }
}

function providerAt(providers: readonly Provider[], { hostname }: URL): Provider | undefined {
  return providers.find(({ url, isKnownByHost }) => isKnownByHost && url?.hostname === hostname);
}

/**
 * Returns the proxy from the sidecar's environment. In a pod, it uses the first container that has a proxy configured.
 */
export function findProxy({ containers }: Pick<SidecarSettings, 'containers'>): ProxySettings | undefined {
  return knownEnvironments(process.env, containers, PROXY_VARIABLES).map(proxyFromEnv).find(Boolean);
}

const OPENAI_PATH = /^\/(?:chat|completions|embeddings|responses|models|audio|images)(?:[/?]|$)/;
const NOT_FOUND: ReadonlySet<number> = new Set([404]);

// Detects whether a model server requires the `/v1` prefix, if the configured URL omits it. Ollama and vLLM require the
// prefix, but a proxy in front of them may add it itself. A request is therefore sent as configured first, and resent
// with `/v1` if the path is not found.

/** The first successful request determines the path form for all later ones. */
class VersionDispatcher implements Dispatcher {
  readonly #inner: Dispatcher;
  readonly #base: string;
  /** Whether the server requires `/v1`; undefined until detected. */
  #needsVersion: boolean | undefined;

  /** `base` is the path of the server's URL, without a trailing slash. */
  constructor(inner: Dispatcher, base: string) {
    this.#inner = inner;
    this.#base = base;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const { target, body, upgrade } = request;
    const below = target.startsWith(this.#base) ? target.slice(this.#base.length) : '';
    if (this.#needsVersion === false || !OPENAI_PATH.test(below))
      return this.#inner.dispatch(request, handler);
    const versioned = { ...request, target: `${this.#base}/v1${below}` };
    if (this.#needsVersion) return this.#inner.dispatch(versioned, handler);
    const isRepeatable = upgrade === undefined && (Buffer.isBuffer(body) || Array.isArray(body));
    if (!isRepeatable) return this.#inner.dispatch(request, handler);
    return dispatchWithFallback(this.#inner, request, handler, {
      statuses: NOT_FOUND,
      request: versioned,
      onAccepted: (form) => {
        this.#needsVersion = form === 'second';
      },
    });
  }

  destroy(): Promise<void> {
    return this.#inner.destroy();
  }
}
