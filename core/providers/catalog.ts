// The providers that `make providers` generates from public catalogs. None of them has a dedicated implementation.

import data from './data/catalog.json' with { type: 'json' };

export type CatalogProvider = {
  /** The name in paths, policies and records. */
  readonly name: string;
  /**
   * Its base URLs without `https://`; the first has its default host. In a path, `*` represents one segment. In a host,
   * `${NAME}` represents the value of that environment variable.
   */
  readonly urls: readonly string[];
  /** The environment variables from which clients read its API key. */
  readonly keys?: readonly string[];
  /**
   * The API protocol; absent for OpenAI's and Anthropic's APIs. `other` is an API that Flyball cannot read, so its
   * calls are only reported.
   */
  readonly protocol?: 'vercel' | 'other';
  /** Whether its hosts also serve unrelated APIs, so only the paths below `urls` are governed. */
  readonly isShared?: boolean;
  /** Whether its hosts are the backend of an agent product, which also manages accounts and serves tools. */
  readonly isMixed?: boolean;
  /** Set if the user's account determines the host. It is captured only when all these variables are set. */
  readonly hostVariables?: readonly string[];
  /** Whether its responses report their cost in dollars, which includes fees that no token count shows. */
  readonly reportsCost?: boolean;
  readonly isSubscription?: boolean;
};

/** The cast is safe because test/core/providers/ validates each row. */
export const CATALOG = data.providers as readonly CatalogProvider[];

/** The public partitions of AWS, as its SDK lists them. */
export const AWS_PARTITIONS = data.awsPartitions;

/** Splits one of a provider's `urls`. */
export function splitUrl(url: string): { readonly host: string; readonly path: string } {
  const slash = url.indexOf('/');
  return slash < 0 ? { host: url, path: '' } : { host: url.slice(0, slash), path: url.slice(slash) };
}

/** The origin that `$FLYBALL_URL/NAME` represents, or undefined if the provider has no host that serves only models. */
export function defaultOrigin({
  urls: [url = ''],
  isShared,
  hostVariables,
}: CatalogProvider): string | undefined {
  return isShared || hostVariables ? undefined : `https://${splitUrl(url).host}`;
}
