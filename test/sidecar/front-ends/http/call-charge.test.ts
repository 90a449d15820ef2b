import { describe, expect, it } from 'vitest';
import type { Usage } from '../../../../core/call/usage.ts';
import { chargeOf, type EndedCall } from '../../../../sidecar/front-ends/http/call-charge.ts';
import type { MeteredModelCall, MeteredUsage } from '../../../../sidecar/protocol/meter/meter.ts';
import type { UsageReader } from '../../../../sidecar/protocol/protocol.ts';

const REPORT: Usage = { inputTokens: 10, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 5 };

function toUse(usage: Usage): MeteredUsage {
  const { inputTokens: input, outputTokens: output } = usage;
  return { usage, tokens: { input, cacheReads: 0, output }, spendMicros: undefined };
}

/** Estimates 100 input tokens, and one output token for each byte seen. */
const METERED: MeteredModelCall = {
  cost: [],
  metering: 'complete',
  reported: (usage) => ({ use: toUse(usage), error: { text: 'prose', input: 0.5, output: undefined } }),
  progress: () => ({ used: toUse(REPORT), held: toUse(REPORT) }),
  guessed: (outputBytes, cut) =>
    toUse({
      ...REPORT,
      inputTokens: cut?.inputTokens ?? 100,
      outputTokens: Math.max(cut?.outputTokens ?? 0, outputBytes),
    }),
};

function reader(usage: Usage | undefined, outputBytes: number): UsageReader {
  return { push: (chunk) => chunk, end: () => Buffer.alloc(0), usage: () => usage, outputBytes };
}

const SENT = {
  wasSent: true,
  status: 200,
  metered: METERED,
  ranMs: undefined,
  reader: reader(REPORT, 5),
  isBackground: false,
} as const;

describe('the final charge of a call', () => {
  it.each<[string, EndedCall, string | undefined, [number, number] | undefined, boolean]>([
    [
      'zero if the call was never sent',
      { ...SENT, outcome: 'upstream-failed', wasSent: false },
      'unsent',
      undefined,
      false,
    ],
    [
      'one request if nothing is metered',
      { ...SENT, outcome: 'complete', metered: undefined },
      'counted',
      undefined,
      false,
    ],
    [
      'the reported usage if the report is complete',
      { ...SENT, outcome: 'complete' },
      'used',
      [10, 5],
      false,
    ],
    [
      'the reported usage even for an error response',
      { ...SENT, outcome: 'complete', status: 500 },
      'used',
      [10, 5],
      false,
    ],
    [
      'no tokens for an error without a usage report',
      { ...SENT, outcome: 'complete', status: 429, reader: reader(undefined, 0) },
      'failed',
      undefined,
      false,
    ],
    [
      'no tokens if no response arrived',
      { ...SENT, outcome: 'upstream-failed', status: 0, reader: undefined },
      'failed',
      undefined,
      false,
    ],
    [
      'the estimate if the caller disconnected before the response',
      { ...SENT, outcome: 'client-abort', status: 0, reader: undefined },
      'used',
      [100, 0],
      true,
    ],
    [
      'the estimated input and the observed output if no usage is reported',
      { ...SENT, outcome: 'client-abort', reader: reader(undefined, 7) },
      'used',
      [100, 7],
      true,
    ],
    [
      'the observed output if it exceeds a partial usage report',
      { ...SENT, outcome: 'client-abort', reader: reader(REPORT, 9) },
      'used',
      [10, 9],
      true,
    ],
    [
      'a partial usage report if it exceeds the observed output',
      { ...SENT, outcome: 'upstream-broken', reader: reader(REPORT, 2) },
      'used',
      [10, 5],
      true,
    ],
    [
      'the reported usage if it is marked final, however the connection ended',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(REPORT, 99), job: { id: 'r', isOver: true } } },
      'used',
      [10, 5],
      false,
    ],
    [
      'the reported usage after the final event, even if the client then disconnected',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(REPORT, 99), ending: 'whole' } },
      'used',
      [10, 5],
      false,
    ],
    [
      'the observed output if a stream ends before reporting any',
      { ...SENT, outcome: 'complete', reader: reader({ ...REPORT, outputTokens: 0 }, 9) },
      'used',
      [10, 9],
      true,
    ],
    [
      'no tokens for an error with a success status',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 0), ending: 'failed' } },
      'failed',
      undefined,
      false,
    ],
    [
      'the output generated before an error',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 7), ending: 'failed' } },
      'used',
      [100, 7],
      true,
    ],
    [
      'the output generated before an error, plus the reported input',
      { ...SENT, outcome: 'complete', reader: { ...reader(REPORT, 7), ending: 'failed' } },
      'used',
      [10, 7],
      true,
    ],
    [
      'the estimate if the upstream timed out',
      {
        ...SENT,
        outcome: 'upstream-failed',
        status: 0,
        reader: undefined,
        failure: { reason: 'UPSTREAM_TIMEOUT', status: 504 },
      },
      'used',
      [100, 0],
      true,
    ],
    [
      'the estimate if a gateway timed out',
      { ...SENT, outcome: 'complete', status: 504, reader: reader(undefined, 0) },
      'used',
      [100, 0],
      true,
    ],
    [
      'no tokens for a blank success response',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 0), isBlank: true } },
      'failed',
      undefined,
      false,
    ],
    [
      'the estimate if the caller disconnects while the response is still blank',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(undefined, 0), isBlank: true } },
      'used',
      [100, 0],
      true,
    ],
    [
      'the reservation if the call succeeded but no usage could be read',
      { ...SENT, outcome: 'complete', reader: reader(undefined, 0) },
      undefined,
      [100, 0],
      true,
    ],
    [
      'the reservation for a background call, whatever was observed',
      { ...SENT, outcome: 'client-abort', reader: reader(undefined, 7), isBackground: true },
      undefined,
      [100, 7],
      true,
    ],
    [
      'no tokens for an error in a background call',
      { ...SENT, outcome: 'complete', status: 400, reader: reader(undefined, 0), isBackground: true },
      'failed',
      undefined,
      false,
    ],
  ])('is %s', (_rule, ended, ...[kind, tokens, estimated]) => {
    const use = chargeOf(ended);
    expect(use.ending?.kind).toBe(kind);
    expect(use.metered && [use.metered.tokens.input, use.metered.tokens.output]).toEqual(tokens);
    expect(use.estimated).toBe(estimated);
  });

  it('trains the estimator only on complete usage reports', () => {
    expect(chargeOf({ ...SENT, outcome: 'complete' }).error).toBeDefined();
    expect(chargeOf({ ...SENT, outcome: 'client-abort' }).error).toBeUndefined();
  });
});
