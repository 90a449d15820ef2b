// Passes a request whose response the gateway reads before its caller gets one.

import type { CapacityShare } from '../../../../core/common/caller-share.ts';
import { parseExactly } from '../../../protocol/json/json.ts';
import { BufferedResponse } from '../../../transport/buffered-response.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import type { Crossing } from '../../http/boundary.ts';

/**
 * Resolves to undefined if the request was aborted or the response broke off. Otherwise the response must be released.
 * `memory` is the caller's share for buffered responses.
 */
export function fetchBuffered(
  crossing: Crossing,
  memory: CapacityShare,
  overflowed: () => Messages['response'] | undefined,
  { messages, target }: Pick<Crossing, 'messages' | 'target'> = crossing,
): Promise<BufferedResponse | undefined> {
  const client = crossing.messages.response;
  const { promise, resolve } = Promise.withResolvers<BufferedResponse | undefined>();
  const response: BufferedResponse = new BufferedResponse(memory, {
    overflowed,
    ended: (how) => {
      client.keepsAlive &&= response.keepsAlive;
      if (how === 'broken') {
        response.release();
        client.destroy();
      }
      resolve(how === 'broken' ? undefined : response);
    },
  });
  // The provider completes a request that it has received. Without the response, a new object would have no owner, and
  // the record of a cache that was extended would have no end.
  let isDispatched = false;
  const onDispatch = (): void => {
    isDispatched = true;
  };
  client.on('close', () => {
    const isWrite = messages.request.method === 'POST' || messages.request.method === 'PATCH';
    const mustRecord = isWrite && isDispatched && messages.body.isComplete;
    if (!mustRecord || !response.isKeeping) response.destroy();
  });
  if (messages.connection.isOpen) crossing.pass({ ...messages, response }, target, { onDispatch });
  else response.destroy();
  return promise;
}

export function isSuccess({ status }: BufferedResponse): boolean {
  return status >= 200 && status < 300;
}

/** The response is never compressed, because the sidecar masks the lent key in it. */
export function parseBody({ body }: BufferedResponse): unknown {
  return parseExactly(body.toString());
}
