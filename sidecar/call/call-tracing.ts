// The tracing port for front ends: finds the trace of a call and propagates it upstream. `otlp/` makes the spans.

import type { Fields } from '../transport/http1/fields.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** The trace context of one request. Its calls carry it as `trace`. */
export interface CallTrace {
  /** The headers to send upstream: `fields`, with the context of this decision's span. */
  passOn(decisionId: string, fields: Fields): string[];
}

/** The one message of a request in a protocol of tool servers. A trace context in `meta` wins over the headers. */
export type TracedMessage = { readonly protocol: string; readonly method: string; readonly meta: unknown };

/** Each method returns undefined if the request is not sampled. Its headers then pass unchanged. */
export interface CallTracing {
  ofRequest(fields: Fields, upstream: Upstream, message?: TracedMessage): CallTrace | undefined;
  ofReserve(metadata: (name: string) => string | undefined): CallTrace | undefined;
}
