// One message to a webhook, signed as Standard Webhooks 1.0 says: https://www.standardwebhooks.com

import { createHmac } from 'node:crypto';

/** What came of one attempt. `status` is 0 where no response came, and `error` says why. */
export type WebhookResult = {
  readonly isDelivered: boolean;
  readonly status: number;
  /** The header `Retry-After` as it came. */
  readonly retryAfter?: string | undefined;
  readonly error?: unknown;
};

export type WebhookRequest = {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
};

/** A signature for each key, so that one can be replaced. `seconds`: as in the header `webhook-timestamp`. */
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
    ...{ 'webhook-id': id, 'webhook-timestamp': seconds },
    ...(signature !== '' && { 'webhook-signature': signature }),
  };
}

/** Posts it, and follows no redirect. Never rejects. */
export async function postWebhook(
  url: URL | string,
  { headers, body, timeoutMs, signal: closed }: WebhookRequest,
): Promise<WebhookResult> {
  try {
    const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), closed]);
    const response = await fetch(url, { method: 'POST', headers, body, redirect: 'manual', signal });
    await response.body?.cancel();
    const retryAfter = response.headers.get('retry-after') ?? undefined;
    return { isDelivered: response.ok, status: response.status, retryAfter };
  } catch (error) {
    return { isDelivered: false, status: 0, error };
  }
}
