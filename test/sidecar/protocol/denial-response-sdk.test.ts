// Tests the error class and message that the official SDKs raise for a non-retryable denial. Retries take real time, so
// they are tested in test/sdk/matrix.system.test.ts.

import { createServer } from 'node:http';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { DenyClass, Reason } from '../../../core/denial/denial.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import * as anthropic from '../../../sidecar/protocol/anthropic/denial-response.ts';
import * as openai from '../../../sidecar/protocol/openai/denial-response.ts';
import type { HttpResponse } from '../../../sidecar/protocol/protocol.ts';
import { denialOf } from '../../core/denial/denials.ts';

const SDKS = {
  openai: {
    toDenialResponse: openai.toDenialResponse,
    call: (baseURL: string): Promise<unknown> =>
      new OpenAI({ baseURL, apiKey: 'none' }).chat.completions.create({
        model: 'm',
        messages: [{ role: 'user', content: 'hello' }],
      }),
  },
  anthropic: {
    toDenialResponse: anthropic.toDenialResponse,
    call: (baseURL: string): Promise<unknown> =>
      new Anthropic({ baseURL, apiKey: 'none' }).messages.create({
        model: 'm',
        max_tokens: 1,
        messages: [{ role: 'user', content: 'hello' }],
      }),
  },
} as const;

const CONTEXT = {
  decisionId: '01J9ZK3Q6V7N2M5R8T0W4X1Y3B',
  wallClockMs: Date.parse('2026-11-24'),
  attempt: 1,
};

/** Calls a server that always returns this response. */
async function callDenied(sdk: keyof typeof SDKS, { status, headers, body }: HttpResponse) {
  let calls = 0;
  const server = createServer((request, response) => {
    calls += 1;
    request.resume();
    response.writeHead(status, Object.fromEntries(headers)).end(body);
  });
  onTestFinished(() => server.close().closeAllConnections());
  const port = await listen(server, '127.0.0.1', 0);
  const outcome = await SDKS[sdk].call(`http://127.0.0.1:${port}`).catch((error: unknown) => error);
  return { outcome, calls };
}

describe.each(['openai', 'anthropic'] as const)('the %s SDK', (sdk) => {
  const { toDenialResponse } = SDKS[sdk];
  const errors = sdk === 'openai' ? OpenAI : Anthropic;

  it.each<[DenyClass, Reason, abstract new (...parameters: never) => Error]>([
    ['DEFERRED', 'TOKEN_RATE_EXCEEDED', errors.RateLimitError],
    ['EXHAUSTED', 'BUDGET_EXHAUSTED', errors.RateLimitError],
    ['TOO_LARGE', 'REQUEST_EXCEEDS_LIMIT', errors.APIError],
    ['FORBIDDEN', 'LIMIT_IS_ZERO', errors.PermissionDeniedError],
    ['INVALID', 'MALFORMED_REQUEST', errors.BadRequestError],
    ['UNAUTHENTICATED', 'IDENTITY_INVALID', errors.AuthenticationError],
  ])(
    'does not retry %s and raises its own error with the denial message',
    async (denyClass, reason, errorClass) => {
      const answer = toDenialResponse(denialOf(denyClass, reason, 1), CONTEXT);
      const { outcome, calls } = await callDenied(sdk, answer);
      expect(calls).toBe(1);
      expect(outcome).toBeInstanceOf(errorClass);
      expect(outcome).toMatchObject({ status: answer.status, requestID: CONTEXT.decisionId });
      const { message } = JSON.parse(answer.body).error;
      const shown = (outcome as Error).message; // Checked above to be an errorClass.
      // Anthropic's SDK appends the request's id, path and error type.
      expect(shown.replace(/ \(request_id: [^()]*\)$/, '')).toBe(`${answer.status} ${message}`);
    },
  );
});
