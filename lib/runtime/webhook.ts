// Signs and posts one webhook message according to Standard Webhooks 1.0: https://www.standardwebhooks.com

import { createHmac } from 'node:crypto';
import { sendRequest } from './outbound/client.ts';
import type { Egress } from './outbound/egress.ts';

/** The result of one attempt. If no response came, `status` is 0 and `error` has the cause. */
export type WebhookResult = {
  readonly isDelivered: boolean;
  readonly status: number;
  /** The raw `Retry-After` header. */
  readonly retryAfter?: string | undefined;
  readonly error?: unknown;
};

export type WebhookRequest = {
  readonly egress: Egress;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
};

/** One signature per key, so that keys can be rotated. `seconds` is the value of the header `webhook-timestamp`. */
export function toSignatures(keys: readonly Buffer[], id: string, seconds: string, body: string): string[] {
  return keys.map(
    (key) => `v1,${createHmac('sha256', key).update(`${id}.${seconds}.${body}`).digest('base64')}`,
  );
}

/** The headers of a message. Without keys it has no signature. */
export function signWebhook(
  keys: readonly Buffer[],
  id: string,
  body: string,
  wallMs: number,
): Record<string, string> {
  const seconds = String(Math.floor(wallMs / 1_000));
  const signature = toSignatures(keys, id, seconds, body).join(' ');
  return {
    'webhook-id': id,
    'webhook-timestamp': seconds,
    ...(signature !== '' && { 'webhook-signature': signature }),
  };
}

/** Posts the message without following redirects. Never rejects. */
export async function postWebhook(
  url: URL | string,
  { egress, headers, body, timeoutMs, signal: closed }: WebhookRequest,
): Promise<WebhookResult> {
  try {
    const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), closed]);
    const response = await sendRequest(egress, new URL(url), { method: 'POST', headers, body, signal });
    // Discard the response body, which could be unbounded.
    response.destroy();
    const { statusCode: status = 0 } = response;
    return {
      isDelivered: status >= 200 && status < 300,
      status,
      retryAfter: response.headers['retry-after'],
    };
  } catch (error) {
    return { isDelivered: false, status: 0, error };
  }
}
