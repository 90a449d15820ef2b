// The hosts whose calls are captured, and the upstream that a path at each of them belongs to.
//
// Invariant: every upstream of a captured host sends to the origin that the client named, and to no other.

import { isIP } from 'node:net';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import { providerOf } from '../../../lib/agent-env/base-urls.ts';
import { CLIENTS } from '../../../lib/agent-env/clients.ts';
import { OTHER_SERVICE } from '../../protocol/providers.ts';
import { routeOf } from '../../protocol/route.ts';
import { KeyedDispatcher } from '../../upstream/keyed-dispatcher.ts';
import { createUpstream, type Upstream } from '../../upstream/upstream.ts';
import { hostOf, portOf } from '../forward-proxy/destination.ts';
import type { HostSources } from '../forward-proxy/host-table.ts';

/** The most hosts that are remembered. Wildcards let clients choose names. */
const MAX_HOSTS = 256;

const OWN_MACHINE = ['localhost', '127.0.0.1', '::1'];
const USUAL_OLLAMA = new URL('http://127.0.0.1:11434');

// The public hosts that serve models. A certificate has no patterns but `*` for a first label, so regions are listed.

/** Hosts that serve the same APIs. */
type ModelHosts = {
  /** On port 443. A name may begin with `*.`, which stands for one label. */
  readonly names: readonly string[];
  /** Each provider that is there, with the path of its base URL. */
  readonly apis: readonly (readonly [provider: string, path: string])[];
  /** The paths at which no model is called. They are passed on uncounted. */
  readonly otherPaths?: RegExp;
  /** It also serves gRPC, which the sidecar cannot read. */
  readonly hasGrpc?: true;
};

const AWS_REGIONS = `af-south-1 ap-east-2 ap-northeast-1 ap-northeast-2 ap-northeast-3 ap-south-1 ap-south-2
  ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5 ap-southeast-6 ap-southeast-7 ca-central-1
  ca-west-1 eu-central-1 eu-central-2 eu-north-1 eu-south-1 eu-south-2 eu-west-1 eu-west-2 eu-west-3 il-central-1
  me-central-1 me-south-1 mx-central-1 sa-east-1 us-east-1 us-east-2 us-gov-east-1 us-gov-west-1 us-west-1
  us-west-2`.split(/\s+/);

const GOOGLE_REGIONS =
  `africa-south1 asia-east1 asia-east2 asia-northeast1 asia-northeast2 asia-northeast3 asia-south1
  asia-south2 asia-southeast1 asia-southeast2 australia-southeast1 australia-southeast2 europe-central2 europe-north1
  europe-southwest1 europe-west1 europe-west2 europe-west3 europe-west4 europe-west6 europe-west8 europe-west9
  europe-west12 me-central1 me-central2 me-west1 northamerica-northeast1 northamerica-northeast2 southamerica-east1
  southamerica-west1 us-central1 us-east1 us-east4 us-east5 us-south1 us-west1 us-west2 us-west3 us-west4`.split(
    /\s+/,
  );

const inAws = (service: string, domain: string): string[] =>
  AWS_REGIONS.map((region) => `${service}.${region}.${domain}`);

const AT_AZURE: ModelHosts['apis'] = [
  ['azure', ''],
  ['azure-anthropic', '/anthropic'],
];

const MODEL_HOSTS: readonly ModelHosts[] = [
  // The Agents SDK uploads its traces there.
  {
    names: ['api.openai.com', '*.api.openai.com'],
    apis: [['openai', '/v1']],
    otherPaths: /^\/(?:auth|v1\/traces)\//,
  },
  {
    names: ['chatgpt.com', 'gov.chatgpt.com'],
    apis: [['chatgpt', '/backend-api/codex']],
    otherPaths: /^\/backend-api\/codex\/(?:analytics-events|models|usage)(?:\/|$)/,
  },
  // Claude Code's sign-in, settings, telemetry, connectors and remote control.
  {
    names: ['api.anthropic.com'],
    apis: [['anthropic', '']],
    otherPaths: /^\/(?:api|v1\/(?:oauth|code|mcp_servers|session_ingress|environments\/bridge))(?:\/|$)/,
  },
  { names: inAws('aws-external-anthropic', 'api.aws'), apis: [['aws-anthropic', '']] },
  { names: ['generativelanguage.googleapis.com'], apis: [['gemini', '']], hasGrpc: true },
  {
    names: [
      'aiplatform.googleapis.com',
      'aiplatform.us.rep.googleapis.com',
      'aiplatform.eu.rep.googleapis.com',
      ...GOOGLE_REGIONS.map((region) => `${region}-aiplatform.googleapis.com`),
    ],
    apis: [['vertex', '']],
    hasGrpc: true,
  },
  {
    names: [...inAws('bedrock-runtime', 'amazonaws.com'), ...inAws('bedrock-runtime-fips', 'amazonaws.com')],
    apis: [
      ['bedrock', ''],
      ['bedrock-openai', '/openai/v1'],
    ],
  },
  {
    names: inAws('bedrock-mantle', 'api.aws'),
    apis: [
      ['bedrock-openai', '/v1'],
      ['bedrock-openai', '/openai/v1'],
      ['bedrock-anthropic', '/anthropic'],
    ],
  },
  { names: ['*.openai.azure.com', '*.services.ai.azure.com'], apis: AT_AZURE },
  // Speech, translation and more are there too.
  {
    names: ['*.cognitiveservices.azure.com', '*.api.cognitive.microsoft.com'],
    apis: AT_AZURE,
    otherPaths: /^\/(?!(?:openai|anthropic|models)\/)/i,
  },
  { names: ['api.groq.com'], apis: [['groq', '/openai/v1']] },
  { names: ['api.mistral.ai', 'codestral.mistral.ai'], apis: [['mistral', '/v1']] },
  {
    names: ['openrouter.ai', 'eu.openrouter.ai', 'us.openrouter.ai'],
    apis: [['openrouter', '/api/v1']],
    otherPaths: /^\/api\/v1\/auth\//,
  },
  { names: ['api.x.ai', '*.api.x.ai'], apis: [['xai', '/v1']], hasGrpc: true },
  { names: ['ollama.com'], apis: [['ollama', '/v1']] },
];

const OF_OLLAMA: ModelHosts = { names: [], apis: [['ollama', '/v1']] };

/** The services of known agents, which also sign users in and serve tools. They are captured only as an upstream. */
const AGENT_SERVICE_HOSTS: ModelHosts = {
  names: CLIENTS.flatMap(({ services = {} }) => Object.values(services).flat()).map(
    (url) => new URL(url).hostname,
  ),
  apis: [],
  otherPaths:
    /^(?!.*(?:completions|responses|messages|embed|images|audio|video|realtime|rerank|batches|generateContent))/i,
};

/** With these, undici connects directly. Unlike the sidecar's own pool, it speaks HTTP/2. */
const DIRECT = { httpProxy: '', httpsProxy: '', noProxy: '*' };

/** An upstream, and the rest of a path below its URL. */
export type UpstreamPlace = { readonly upstream: Upstream; readonly rest: string };

/** One scheme, host and port. */
export class CapturedHost {
  /** The whole host, for what is passed on uncounted. */
  readonly whole: Upstream;
  readonly hasGrpc: boolean;
  /** The user's first, and the longest URL first. */
  readonly #upstreams: readonly Upstream[];
  readonly #otherPaths: RegExp | undefined;
  readonly #options: HostSources['options'];
  #http2: Upstream['dispatcher'] | undefined;

  constructor(url: URL, row: ModelHosts | undefined, { upstreams, providers, ...sources }: HostSources) {
    // The agent's NO_PROXY has these names, whatever the user's has.
    const options = OWN_MACHINE.includes(hostOf(url))
      ? { ...sources.options, proxy: undefined }
      : sources.options;
    this.whole = createUpstream(url.hostname, url, OTHER_SERVICE, options);
    const { dispatcher } = this.whole;
    const named = [...upstreams.values()]
      .filter(({ origin }) => isSameOrigin(new URL(origin), url))
      .map((upstream) =>
        // A key that the sidecar holds is for the origin of its upstream alone.
        upstream.dispatcher instanceof KeyedDispatcher ? upstream : { ...upstream, dispatcher },
      );
    const known = (row?.apis ?? []).flatMap(([name, path]) => {
      const provider = providerOf(providers, name);
      return provider
        ? createUpstream(name, new URL(url.origin + path), provider, { ...options, dispatcher })
        : [];
    });
    this.#upstreams = [named, known].flatMap((each) =>
      each.toSorted((a, b) => prefixOf(b).length - prefixOf(a).length),
    );
    this.hasGrpc = row?.hasGrpc === true;
    this.#otherPaths = row?.otherPaths;
    this.#options = options;
  }

  /** Undefined if the request calls neither a model nor a named upstream. `path` has no query. */
  find(method: string, path: string): UpstreamPlace | undefined {
    const isOther = this.#otherPaths?.test(path) === true;
    const places = this.#upstreams
      .filter(
        (upstream) => isBelow(path, prefixOf(upstream)) && (!isOther || upstream.service === OTHER_SERVICE),
      )
      .map((upstream) => ({ upstream, rest: path.slice(prefixOf(upstream).length) || '/' }));
    const kindAt = ({ upstream, rest }: UpstreamPlace): string =>
      routeOf(upstream.service, method, rest).kind;
    // One server may speak several APIs below one URL.
    return (
      places.find(
        (place) => place.upstream.service !== OTHER_SERVICE && /^(?:metered|late)$/.test(kindAt(place)),
      ) ??
      places.find(({ upstream }) => isBelow(path, upstream.paths.base)) ??
      places.find((place) => kindAt(place) !== 'free')
    );
  }

  /** The same upstream over HTTP/2, for a request whose signature covers `:authority`. */
  overHttp2(upstream: Upstream): Upstream {
    const options = { ...this.#options, proxy: this.#options.proxy ?? DIRECT };
    this.#http2 ??= createUpstream(
      upstream.name,
      new URL(this.whole.origin),
      OTHER_SERVICE,
      options,
    ).dispatcher;
    return { ...upstream, dispatcher: this.#http2 };
  }

  async close(): Promise<void> {
    await Promise.all([this.whole.dispatcher.destroy(), this.#http2?.destroy()]);
  }
}

export class CapturedHosts {
  /** The DNS names whose TLS is opened. */
  readonly names: readonly string[];
  /** Whether a host on plain HTTP is captured that clients may call through a proxy. */
  readonly hasPlainRemote: boolean;
  readonly #sources: HostSources;
  /** By `SCHEME//HOST:PORT`. A host that only the user has named has no row. */
  readonly #rows = new Map<string, ModelHosts | undefined>();
  readonly #hosts = new BoundedMap<CapturedHost>(MAX_HOSTS);

  constructor(sources: HostSources) {
    this.#sources = sources;
    const origins = [...sources.upstreams.values()].map(({ origin }) => new URL(origin));
    for (const key of origins.filter(isCapturable).flatMap(keysOf)) this.#rows.set(key, undefined);
    // Only a further address, such as `openai.1`: an upstream that the user names is governed at all its paths.
    for (const [name, { origin }] of sources.upstreams) {
      if (/\.\d+$/.test(name) && AGENT_SERVICE_HOSTS.names.includes(new URL(origin).hostname))
        this.#rows.set(`${origin}:443`, AGENT_SERVICE_HOSTS);
    }
    for (const key of keysOf(USUAL_OLLAMA)) this.#rows.set(key, OF_OLLAMA);
    for (const row of MODEL_HOSTS) for (const name of row.names) this.#rows.set(`https://${name}:443`, row);
    const secure = [...this.#rows.keys()].flatMap((key) => /^https:\/\/(.*):/.exec(key)?.[1] ?? []);
    this.names = [...new Set(secure)];
    this.hasPlainRemote = origins.some(
      (url) => url.protocol === 'http:' && !OWN_MACHINE.includes(hostOf(url)),
    );
  }

  /** Each `HOST:PORT` to which connections are captured. An IPv6 address has no brackets. */
  get addresses(): readonly string[] {
    return [...this.#rows.keys()].map((key) => key.replace(/^\w+:\/\//, ''));
  }

  /** Undefined unless it is captured. `authority` is the Host header of a request, or the target of a CONNECT. */
  find(scheme: 'http' | 'https', authority: string): CapturedHost | undefined {
    const given = `${scheme}://${authority}`;
    const known = this.#hosts.get(given);
    if (known !== undefined) return known;
    const url = /^[\w.:[\]-]+$/.test(authority) ? URL.parse(given) : null;
    if (url === null) return undefined;
    const keys = [toKey(url, hostOf(url)), toKey(url, hostOf(url).replace(/^[^.]+/, '*'))];
    if (!keys.some((key) => this.#rows.has(key))) return undefined;
    const [row] = keys.flatMap((key) => this.#rows.get(key) ?? []);
    const host = new CapturedHost(url, row, this.#sources);
    // The connections of an evicted host close when they are idle.
    this.#hosts.set(given, host);
    return host;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#hosts.values()].map((host) => host.close()));
  }
}

/** The certificate is for DNS names alone. */
function isCapturable(url: URL): boolean {
  const host = hostOf(url);
  return url.protocol === 'http:' || (isIP(host) === 0 && /^[a-z\d.-]+$/.test(host));
}

/** Clients reach a plain server on this machine under any of its names. */
function keysOf(url: URL): readonly string[] {
  const host = hostOf(url);
  const hosts = url.protocol === 'http:' && OWN_MACHINE.includes(host) ? OWN_MACHINE : [host];
  return hosts.map((each) => toKey(url, each));
}

function toKey(url: URL, host: string): string {
  return `${url.protocol}//${host}:${portOf(url)}`;
}

function isSameOrigin(one: URL, other: URL): boolean {
  return keysOf(one).includes(toKey(other, hostOf(other)));
}

/** The paths of a model's API begin at its root, and those of a tool server at its URL. */
function prefixOf({ service, paths }: Upstream): string {
  return service === OTHER_SERVICE ? paths.base : paths.root;
}

function isBelow(path: string, prefix: string): boolean {
  return `${path}/`.startsWith(`${prefix}/`);
}
