// Creates one span for each traced call, from the request until the call is denied or ends, including any hold.

import { SpanKind, SpanStatusCode } from '@opentelemetry/api';
import type { Resource } from '@opentelemetry/resources';
import type { ReadableSpan } from '@opentelemetry/sdk-trace';
import type { Call } from '../../../core/call/call.ts';
import { toHrTime } from '../../../lib/runtime/metric-data.ts';
import type { AbandonedCall, CallObserver, DecidedCall, SettledCall } from '../../call/call-observer.ts';
import type { Governor } from '../../call/governor.ts';
import type { Provider } from '../../protocol/providers.ts';
import { toTightest } from '../records/call-recorder.ts';
import { type OpenSpan, RequestTrace } from './request-trace.ts';
import { addAbandonment, addDecision, addSettlement, describeCall } from './span-attributes.ts';
import type { SpanQueue } from './span-queue.ts';

const SCOPE = { name: 'flyball' };
const FAILED = { code: SpanStatusCode.ERROR };
const UNSET = { code: SpanStatusCode.UNSET };

export type SpansContext = {
  readonly providers: readonly Provider[];
  readonly governor: Pick<Governor, 'views'>;
  readonly resource: Resource;
  readonly queue: SpanQueue<ReadableSpan>;
};

export class CallSpans implements CallObserver {
  readonly #context: SpansContext;

  constructor(context: SpansContext) {
    this.#context = context;
  }

  decided(decided: DecidedCall): void {
    const { id, call, charged } = decided;
    if (!(call.trace instanceof RequestTrace)) return;
    const span = this.#begin(call.trace, decided);
    addDecision(span.attributes, decided, charged && toTightest(this.#context.governor.views, charged));
    if (decided.denial === undefined) call.trace.open.set(id, span);
    else this.#end(call.trace, call, span);
  }

  abandoned(abandoned: AbandonedCall): void {
    const { call } = abandoned;
    if (!(call.trace instanceof RequestTrace)) return;
    const span = this.#begin(call.trace, abandoned);
    addAbandonment(span.attributes, abandoned);
    this.#end(call.trace, call, span);
  }

  settled(settled: SettledCall): void {
    const { id, call } = settled;
    if (!(call.trace instanceof RequestTrace)) return;
    const span = call.trace.open.get(id);
    if (span === undefined) return;
    call.trace.open.delete(id);
    addSettlement(span.attributes, settled);
    this.#end(call.trace, call, span);
    if (call.kind === 'LLM') call.trace.nextStartMs = call.trace.nowMs;
  }

  #begin(trace: RequestTrace, event: AbandonedCall): OpenSpan {
    const { isFromModel = false } = event.call;
    const { name, attributes } = describeCall(event, trace.transport, this.#context.providers);
    const { spanId, parentId } = trace.idsOf(event.id, isFromModel);
    const startMs = isFromModel
      ? trace.nowMs - event.waited.heldMs - event.waited.askedMs
      : trace.nextStartMs;
    return { name, attributes, spanId, parentId, startMs };
  }

  #end(trace: RequestTrace, call: Call, { name, attributes, spanId, parentId, startMs }: OpenSpan): void {
    const { traceId, flags: traceFlags, state, nowMs } = trace;
    const context = { traceId, spanId, traceFlags, ...(state && { traceState: state }) };
    this.#context.queue.add({
      name,
      // Do not use a client span for a gRPC reservation or a model's tool call, because the agent makes those calls
      // itself.
      kind: call.isFromModel || trace.transport.upstream === undefined ? SpanKind.INTERNAL : SpanKind.CLIENT,
      spanContext: () => context,
      ...(parentId && {
        parentSpanContext: { traceId, spanId: parentId, traceFlags, isRemote: !call.isFromModel },
      }),
      startTime: toHrTime(startMs),
      endTime: toHrTime(nowMs),
      duration: toHrTime(nowMs - startMs),
      status: 'error.type' in attributes ? FAILED : UNSET,
      attributes,
      links: [],
      events: [],
      ended: true,
      resource: this.#context.resource,
      instrumentationScope: SCOPE,
      droppedAttributesCount: 0,
      droppedEventsCount: 0,
      droppedLinksCount: 0,
    });
  }
}
