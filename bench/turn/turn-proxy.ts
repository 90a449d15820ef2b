// A running proxy of the benchmark `turn`.

import type { PinnedProcess } from '../pinned-process.ts';
import { API_KEY } from './workload.ts';

export type TurnProxy = {
  readonly name: string;
  readonly process: PinnedProcess;
  /** For a proxy with TLS, the CA to trust and the token to send. */
  readonly caller?: { readonly ca: Buffer; readonly token: string };
  /** Returns the base URL to use in place of the provider's URL. */
  baseOf(api: { readonly provider: string }): string;
  /** Returns the output token count from the proxy's metrics. Absent if the proxy has no metrics. */
  countedTokens?(): Promise<number>;
};

/** Adds up the samples that `series` captures from a page of Prometheus metrics. */
export async function readSum(url: string, series: RegExp): Promise<number> {
  const metrics = await (await fetch(url, { headers: { authorization: `Bearer ${API_KEY}` } })).text();
  return [...metrics.matchAll(series)].reduce((total, [, value]) => total + Number(value), 0);
}
