// The API keys that `flyball run --hold-keys` gives to its sidecar, and the upstreams that may receive each key.
//
// Invariant: if the user has configured a different address for a provider, such as a gateway, the provider's key goes
// only to that address. Otherwise it goes only to the provider's own hosts.

import { splitUrl } from '../../core/providers/catalog.ts';
import type { Log } from '../../lib/runtime/log.ts';
import { OTHER_SERVICE, type Provider } from '../protocol/providers.ts';
import type { SidecarSettings } from '../settings/settings.ts';
import type { Dispatcher } from '../transport/http1/dispatcher.ts';
import { KeyedDispatcher } from './keyed-dispatcher.ts';
import type { Upstream } from './upstream.ts';

/** One API key. */
export type StoredKey = {
  readonly key: string;
  /** The value that the agent sends in place of the key. */
  readonly placeholder: string;
  /** The providers that use this key's environment variable. */
  readonly providers: readonly Provider[];
};

type BoundKey = StoredKey & {
  /** URL prefixes, each an origin and a path ending in a slash. The key is sent to upstreams under them. */
  readonly prefixes: readonly string[];
  /** True if the user configured a different address for the key's provider. */
  readonly isRedirected: boolean;
};

const PLACEHOLDER_FORWARDED =
  "a call was sent without its API key, because --hold-keys sends each key only to the provider it belongs to: export this address as that provider's base URL, or use this provider's key variable";

export class StoredKeys {
  readonly #keys: readonly BoundKey[];
  readonly #openRoutes: readonly string[];
  readonly #log: Pick<Log, 'warn'>;
  readonly #warned = new Set<string>();

  constructor(
    keys: readonly StoredKey[],
    {
      upstreams,
      providers,
    }: { readonly upstreams: ReadonlyMap<string, Upstream>; readonly providers: readonly Provider[] },
    { keyRoutes = [] }: Pick<SidecarSettings, 'keyRoutes'>,
    log: Pick<Log, 'warn'>,
  ) {
    this.#openRoutes = keyRoutes;
    this.#log = log;
    this.#keys = keys.map((key) => {
      const redirected = key.providers.flatMap((provider) => {
        // The user may have assigned this provider's name to a different service.
        const upstream = providers.includes(provider) ? upstreams.get(provider.name) : undefined;
        const isOwn = [provider.url?.origin, ...ownOriginsOf(provider)].includes(upstream?.origin);
        return upstream === undefined || isOwn ? [] : prefixOf(upstream);
      });
      const own = key.providers.flatMap(ownOriginsOf).map((origin) => `${origin}/`);
      const isRedirected = redirected.length > 0;
      return { ...key, isRedirected, prefixes: isRedirected ? redirected : own };
    });
  }

  /** Returns the upstream with a dispatcher that replaces the placeholders of the keys that it may receive. */
  attach(upstream: Upstream): Upstream {
    const { service, isProviderHost } = upstream;
    const keys = this.#keys.filter(
      ({ prefixes, isRedirected, providers }) =>
        prefixes.some((prefix) => prefixOf(upstream).startsWith(prefix)) ||
        (isProviderHost && !isRedirected && providers.some((provider) => provider === service)),
    );
    const dispatcher = keys.reduce(
      (inner, { key, placeholder }) =>
        new KeyedDispatcher(inner, {
          openRoutes: this.#openRoutes,
          service,
          placeholder,
          source: { read: () => ({ kind: 'key', key }) },
        }),
      // A key from FLYBALL_PROVIDER_KEYS must stay visible to `KeyedDispatcher.keysFor`.
      upstream.dispatcher instanceof KeyedDispatcher
        ? upstream.dispatcher
        : this.#warningOfPlaceholders(upstream),
    );
    const withKeys = (value: string): string =>
      keys.reduce((text, { key, placeholder }) => text.replace(placeholder, () => key), value);
    return service === OTHER_SERVICE ? upstream : { ...upstream, dispatcher, withKeys };
  }

  /** Warns once if a placeholder is forwarded, because the upstream's 401 does not explain why. */
  #warningOfPlaceholders({ name, origin, dispatcher }: Upstream): Dispatcher {
    const isPlaceholder = (text: string): boolean =>
      this.#keys.some(({ placeholder }) => text.endsWith(placeholder));
    return {
      dispatch: (request, handler) => {
        if (!this.#warned.has(name) && request.fields.some(isPlaceholder)) {
          this.#warned.add(name);
          this.#log.warn(PLACEHOLDER_FORWARDED, { upstream: name, address: origin });
        }
        return dispatcher.dispatch(request, handler);
      },
      destroy: () => dispatcher.destroy(),
    };
  }
}

function prefixOf({ origin, paths }: Upstream): string {
  return `${origin}${paths.root}/`;
}

/**
 * Returns the fixed origins at which only this provider can read a key. A plain HTTP default address is excluded,
 * because any local process can listen there. A host on which each customer has its own path is excluded too.
 */
export function ownOriginsOf({ url, catalog }: Provider): readonly string[] {
  if (catalog === undefined) return url?.protocol === 'https:' ? [url.origin] : [];
  return catalog.urls.filter((each) => !/[*$]/.test(each)).map((each) => `https://${splitUrl(each).host}`);
}
