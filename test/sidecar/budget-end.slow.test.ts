// Concurrent streams exhaust a dollar budget through a sidecar process. Results are checked against the provider's
// meter.

import { setTimeout as pause } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { createProvider } from '../../examples/provider/provider.ts';
import { randomFrom } from '../core/workloads.ts';
import { sendCall } from '../send-call.ts';
import { policyOf } from './governed.ts';
import { type SidecarProcess, startSidecarProcess } from './sidecar-process.ts';

const STREAMS = 8;
const BUDGET_MICROS = 50_000;

/** gpt-5-mini's price per token, in micro-dollars. */
const INPUT_MICROS = 0.25;
const OUTPUT_MICROS = 2;

/** Responses have 1 to 599 tokens, 300 on average. */
const MEAN_MICROS = 300 * OUTPUT_MICROS;

const QUESTION = { role: 'user', content: 'Tell me about governors of steam engines.' };

/** The time and cost of one allowed call. */
type Seen = { readonly atMs: number; readonly micros: number };

type Usage = { readonly usage: { readonly prompt_tokens: number; readonly completion_tokens: number } };

/** Calls sequentially until the budget is exhausted. Returns the time of the denial. */
async function drain(sidecar: SidecarProcess, random: () => number, calls: Seen[]): Promise<number> {
  for (;;) {
    const atMs = performance.now();
    const response = await sendCall(
      `${sidecar.openaiBaseUrl}/chat/completions`,
      JSON.stringify({ model: 'gpt-5-mini', max_completion_tokens: 16_000, messages: [QUESTION] }),
      {
        'content-type': 'application/json',
        // The timeout in seconds, as OpenAI's SDKs send it.
        'x-stainless-timeout': '600',
        'x-provider-output-tokens': String(1 + Math.floor(599 * random())),
        'x-provider-think-ms': String(Math.floor(30 * random())),
      },
    );
    const answer = await response.json();
    if (response.status === 200) {
      const { usage } = answer as Usage; // A 200 response always includes usage.
      const micros = usage.prompt_tokens * INPUT_MICROS + usage.completion_tokens * OUTPUT_MICROS;
      calls.push({ atMs, micros });
    } else {
      const waitMs = Number(response.headers.get('retry-after-ms') ?? 0);
      if (waitMs === 0) {
        expect(response.headers.get('flyball-reason')).toBe('BUDGET_EXHAUSTED');
        return performance.now();
      }
      await pause(waitMs);
    }
  }
}

describe('a budget that eight streams share', () => {
  it.each([
    // Lengths are learned in discrete steps, so the median of these responses is estimated at up to 430 tokens.
    { reserve: 'Learned', mostOver: 3.5, mostLeft: 1.5 },
    { reserve: 'Strict', mostOver: 0, mostLeft: 3 },
  ])(
    'is overspent or underspent by at most the cost of a few average calls (reserve: $reserve, over: $mostOver, under: $mostLeft)',
    async ({ reserve, mostOver, mostLeft }) => {
      const provider = await createProvider();
      const limit = `"${BUDGET_MICROS / 1e6}"`;
      const sidecar = await startSidecarProcess(
        policyOf([
          `{name: spend, per: [], unit: USD, reserve: ${reserve}, budget: {limit: ${limit}, period: Total}}`,
        ]),
        { openai: provider.openaiBaseUrl },
      );
      const random = randomFrom(7);
      const calls: Seen[] = [];
      const denied = await Promise.all(Array.from({ length: STREAMS }, () => drain(sidecar, random, calls)));
      await sidecar.close();
      const spent = provider.meter.total().costMicros;
      await provider.close();
      expect((spent - BUDGET_MICROS) / MEAN_MICROS).toBeLessThanOrEqual(mostOver);
      expect((BUDGET_MICROS - spent) / MEAN_MICROS).toBeLessThanOrEqual(mostLeft);
      // No call was denied while the budget still covered a typical call on top of those already started.
      const begun = calls.filter(({ atMs }) => atMs < Math.min(...denied));
      const left = BUDGET_MICROS - begun.reduce((sum, { micros }) => sum + micros, 0);
      expect(left / MEAN_MICROS).toBeLessThan(mostLeft);
    },
  );
});
