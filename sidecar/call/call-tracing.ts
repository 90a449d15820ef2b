// What front ends know of tracing: which trace a call belongs to, and what its upstream is told of it. `otlp/` makes the spans.

import type { Fields } from '../http1/fields.ts';
import type { McpBody } from '../protocol/mcp/message.ts';
import type { Upstream } from '../upstream/upstream.ts';

/** Of one request. Its calls carry it as `trace`. */
export interface CallTrace {
  /** The headers for the upstream of the call of this decision: these, with the context of its span. */
  passOn(decisionId: string, fields: Fields): string[];
}

/** Each returns undefined where the request is not sampled. Its headers then pass as they came. */
export interface CallTracing {
  ofRequest(fields: Fields, upstream: Upstream, mcp?: McpBody): CallTrace | undefined;
  ofReserve(metadata: (name: string) => string | undefined): CallTrace | undefined;
}
