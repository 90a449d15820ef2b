// A request to the mock provider.

import type { Model } from './model.ts';
import type { ResponseStore } from './response-store.ts';

/** A request whose body has arrived. */
export type Request = {
  /** The request's sequence number. */
  readonly number: number;
  readonly method: string;
  /** Without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** True when the caller speaks Anthropic's API: it sent `anthropic-version`. Decides paths that both APIs have. */
  readonly anthropic: boolean;
  /** True if the caller uses Google's API: it sent `x-goog-api-key`. */
  readonly google: boolean;
  /** True if the request has an API key. */
  readonly hasKey: boolean;
  readonly body: Buffer;
  /** The responses that earlier requests have stored. */
  readonly responses: ResponseStore;
  readonly generator: Model;
};
