// Resends a request in an alternative form if the upstream rejects the original. The handler sees only one response.

import type {
  Dispatcher,
  OutgoingRequest,
  ResponseHandler,
  Transfer,
} from '../transport/http1/dispatcher.ts';

/** The status codes that servers return for an unknown field. */
export const UNKNOWN_FIELD: ReadonlySet<number> = new Set([400, 422]);

/** The alternative request, and when to send it. */
export type Fallback = {
  /** The status codes that mean the original request was rejected. */
  readonly statuses: ReadonlySet<number>;
  readonly request: OutgoingRequest;
  /** Called if the upstream responds to either the original or the alternative request with a status below 400. */
  onAccepted(form: 'first' | 'second'): void;
};

/** Like `dispatcher.dispatch`. The bodies of both forms must be in memory, and neither may ask for an upgrade. */
export function dispatchWithFallback(
  dispatcher: Dispatcher,
  request: OutgoingRequest,
  handler: ResponseHandler,
  fallback: Fallback,
): Transfer {
  const toHandler = (form: 'first' | 'second'): ResponseHandler => ({
    onSent: () => handler.onSent(),
    onHead: (head) => {
      if (form === 'first' && fallback.statuses.has(head.status)) {
        transfer.abort();
        transfer = dispatcher.dispatch(fallback.request, toHandler('second'));
        return;
      }
      if (head.status >= 200 && head.status < 400) fallback.onAccepted(form);
      handler.onHead(head);
    },
    onData: (data) => handler.onData(data),
    onEnd: (data, trailers) => handler.onEnd(data, trailers),
    onError: (error) => handler.onError(error),
  });
  let transfer = dispatcher.dispatch(request, toHandler('first'));
  return { pause: () => transfer.pause(), resume: () => transfer.resume(), abort: () => transfer.abort() };
}
