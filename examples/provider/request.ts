// A request to the mock provider.

import type { Model } from './model.ts';
import type { ResponseStore } from './response-store.ts';

/** A request whose body has arrived. */
export type Request = {
  /** The request's sequence number. */
  readonly number: number;
  readonly method: string;
  /** The request path, without the query string. */
  readonly path: string;
  readonly query: URLSearchParams;
  /**
   * True if the caller uses Anthropic's API: it sent `anthropic-version`. This disambiguates paths that several APIs
   * have.
   */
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
