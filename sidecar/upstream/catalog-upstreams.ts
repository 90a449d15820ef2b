// The default upstreams of the catalog's providers. There are hundreds, so each is opened on first use.

import { defaultOrigin } from '../../core/providers/catalog.ts';
import type { Provider } from '../protocol/providers.ts';
import { createUpstream, type Upstream, type UpstreamOptions } from './upstream.ts';

export class CatalogUpstreams {
  readonly #providers: readonly Provider[];
  readonly #options: UpstreamOptions;
  readonly #opened = new Map<string, Upstream>();

  /** `providers` must exclude any provider whose name another upstream already uses. */
  constructor(providers: readonly Provider[], options: UpstreamOptions) {
    this.#providers = providers;
    this.#options = options;
  }

  /** The origin of each upstream, by name. */
  get origins(): Readonly<Record<string, string>> {
    return Object.fromEntries(
      this.#providers.flatMap(({ name, catalog }) => {
        const origin = catalog && defaultOrigin(catalog);
        return origin === undefined ? [] : [[name, origin]];
      }),
    );
  }

  /** The upstream with this name, or undefined if the catalog has none with a default host. */
  get(name: string): Upstream | undefined {
    const opened = this.#opened.get(name);
    if (opened !== undefined) return opened;
    const provider = this.#providers.find((each) => each.name === name);
    const origin = provider?.catalog && defaultOrigin(provider.catalog);
    if (provider === undefined || origin === undefined) return undefined;
    const upstream = createUpstream(name, new URL(origin), provider, this.#options);
    this.#opened.set(name, upstream);
    return upstream;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#opened.values()].map(({ dispatcher }) => dispatcher.destroy()));
  }
}
