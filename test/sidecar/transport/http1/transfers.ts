// Sends one request through a dispatcher, and records everything that its handler receives.

import type {
  Dispatcher,
  OutgoingRequest,
  Transfer,
} from '../../../../sidecar/transport/http1/dispatcher.ts';

export const LONG_MS = 600_000;

export const POOL_OPTIONS = { connectMs: LONG_MS, maxAgeMs: LONG_MS, maxHeadBytes: 1_024, ca: undefined };

export const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok';

export type Sent = {
  readonly transfer: Transfer;
  /** The events so far: `sent`, each status, each chunk, trailers, and finally `end` or the error code. */
  readonly events: readonly string[];
  /** The final events, joined by spaces. */
  readonly ended: Promise<string>;
};

/** Sends a POST without a body, unless `changes` say otherwise. The handler throws on the chunk `throw`. */
export function send(dispatcher: Dispatcher, changes: Partial<OutgoingRequest> = {}): Sent {
  const events: string[] = [];
  let end: (event: string) => void;
  const ended = new Promise<string>((resolve) => {
    end = (event) => {
      events.push(event);
      resolve(events.join(' '));
    };
  });
  const onData = (data: Buffer): void => {
    if (data.toString() === 'throw') throw Object.assign(new Error('of the handler'), { code: 'THROWN' });
    if (data.length > 0) events.push(data.toString());
  };
  const request = {
    method: 'POST',
    target: '/',
    fields: [],
    body: Buffer.alloc(0),
    headMs: LONG_MS,
    idleTimeoutMs: LONG_MS,
  };
  const transfer = dispatcher.dispatch(
    { ...request, ...changes },
    {
      onSent: () => events.push('sent'),
      onHead: ({ status }) => events.push(String(status)),
      onData,
      onEnd: (data, trailers) => {
        onData(data);
        end([...trailers, 'end'].join(' '));
      },
      onError: (error) => end(String(Object(error).code)),
    },
  );
  return { transfer, events, ended };
}
