// The API keys that `flyball run --hold-keys` gives to its sidecar, and the upstreams that may receive each.
//
// Invariant: if the user has given a provider another address, such as a gateway, its key goes only to that address.
// Otherwise it goes only to the provider's own hosts.

import { OTHER_SERVICE, type Provider } from '../protocol/providers.ts';
import { KeyedDispatcher } from './keyed-dispatcher.ts';
import type { Upstream } from './upstream.ts';

/** One API key. */
export type HeldKey = {
  readonly key: string;
  /** What the agent sends instead. */
  readonly placeholder: string;
  /** The names of the providers that read their key from its variable. */
  readonly providers: readonly string[];
};

type BoundKey = HeldKey & {
  /** Each is an origin and a path that ends in a slash. The key goes to the upstreams below them. */
  readonly prefixes: readonly string[];
  /** True if the user has given its provider another address. */
  readonly isRedirected: boolean;
};

export class HeldKeys {
  readonly #keys: readonly BoundKey[];

  constructor(
    keys: readonly HeldKey[],
    upstreams: ReadonlyMap<string, Upstream>,
    providers: readonly Provider[],
  ) {
    this.#keys = keys.map((key) => {
      const rows = providers.filter(({ name }) => key.providers.includes(name));
      const redirected = rows.flatMap(({ name, url }) => {
        const upstream = upstreams.get(name);
        return upstream === undefined || upstream.origin === url?.origin ? [] : prefixOf(upstream);
      });
      // Any local process can listen at a default address on plain HTTP, such as that of Ollama.
      const own = rows.flatMap(({ url }) => (url?.protocol === 'https:' ? `${url.origin}/` : []));
      const isRedirected = redirected.length > 0;
      return { ...key, isRedirected, prefixes: isRedirected ? redirected : own };
    });
  }

  /**
   * Returns the upstream with a dispatcher that replaces the placeholders of the keys that it may receive.
   *
   * @param isProviderHost The host is known to belong to the provider that the upstream is named after, as a regional
   * endpoint does. It must be false for a wildcard match, because any customer may own such a name.
   */
  attach(upstream: Upstream, isProviderHost = false): Upstream {
    const { name, service } = upstream;
    const dispatcher = this.#keys
      .filter(
        ({ prefixes, isRedirected, providers }) =>
          prefixes.some((prefix) => prefixOf(upstream).startsWith(prefix)) ||
          (isProviderHost && !isRedirected && providers.includes(name)),
      )
      .reduce(
        (inner, { key, placeholder }) =>
          new KeyedDispatcher(inner, service, { read: () => ({ kind: 'key', key }) }, placeholder),
        upstream.dispatcher,
      );
    return service === OTHER_SERVICE ? upstream : { ...upstream, dispatcher };
  }
}

function prefixOf({ origin, paths }: Upstream): string {
  return `${origin}${paths.root}/`;
}
