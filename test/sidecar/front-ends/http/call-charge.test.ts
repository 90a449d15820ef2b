import { describe, expect, it } from 'vitest';
import type { Usage } from '../../../../core/call/usage.ts';
import { chargeOf, type EndedCall } from '../../../../sidecar/front-ends/http/call-charge.ts';
import type { MeteredModelCall, MeteredUse } from '../../../../sidecar/protocol/meter/meter.ts';
import type { UsageReader } from '../../../../sidecar/protocol/protocol.ts';

const REPORT: Usage = { inputTokens: 10, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 5 };

function toUse(usage: Usage): MeteredUse {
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
      'nothing when it never left',
      { ...SENT, outcome: 'upstream-failed', wasSent: false },
      'unsent',
      undefined,
      false,
    ],
    [
      'the request when nothing is metered',
      { ...SENT, outcome: 'complete', metered: undefined },
      'counted',
      undefined,
      false,
    ],
    ['the report when it is whole', { ...SENT, outcome: 'complete' }, 'used', [10, 5], false],
    [
      'a report of an error answer too',
      { ...SENT, outcome: 'complete', status: 500 },
      'used',
      [10, 5],
      false,
    ],
    [
      'no tokens for an error without report',
      { ...SENT, outcome: 'complete', status: 429, reader: reader(undefined, 0) },
      'failed',
      undefined,
      false,
    ],
    [
      'no tokens when no answer came',
      { ...SENT, outcome: 'upstream-failed', status: 0, reader: undefined },
      'failed',
      undefined,
      false,
    ],
    [
      'the estimate when the caller left before the answer',
      { ...SENT, outcome: 'client-abort', status: 0, reader: undefined },
      'used',
      [100, 0],
      true,
    ],
    [
      'the estimate and what was seen without a report',
      { ...SENT, outcome: 'client-abort', reader: reader(undefined, 7) },
      'used',
      [100, 7],
      true,
    ],
    [
      'what a cut report names, or what was seen if that is more',
      { ...SENT, outcome: 'client-abort', reader: reader(REPORT, 9) },
      'used',
      [10, 9],
      true,
    ],
    [
      'what a cut report names if less was seen',
      { ...SENT, outcome: 'upstream-broken', reader: reader(REPORT, 2) },
      'used',
      [10, 5],
      true,
    ],
    [
      'the report when the answer says that it is the last word, however the connection ended',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(REPORT, 99), job: { id: 'r', isOver: true } } },
      'used',
      [10, 5],
      false,
    ],
    [
      'the report after the final event of the answer, even if the client left then',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(REPORT, 99), ending: 'whole' } },
      'used',
      [10, 5],
      false,
    ],
    [
      'what was seen where a stream stops before it has reported any output',
      { ...SENT, outcome: 'complete', reader: reader({ ...REPORT, outputTokens: 0 }, 9) },
      'used',
      [10, 9],
      true,
    ],
    [
      'no tokens for an error behind a good status',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 0), ending: 'failed' } },
      'failed',
      undefined,
      false,
    ],
    [
      'what was generated before an error',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 7), ending: 'failed' } },
      'used',
      [100, 7],
      true,
    ],
    [
      'what was generated before an error, with the input that was reported',
      { ...SENT, outcome: 'complete', reader: { ...reader(REPORT, 7), ending: 'failed' } },
      'used',
      [10, 7],
      true,
    ],
    [
      'the estimate when the upstream did not answer in time',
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
      'the estimate when a gateway gave up waiting',
      { ...SENT, outcome: 'complete', status: 504, reader: reader(undefined, 0) },
      'used',
      [100, 0],
      true,
    ],
    [
      'no tokens for a success without an answer',
      { ...SENT, outcome: 'complete', reader: { ...reader(undefined, 0), isBlank: true } },
      'failed',
      undefined,
      false,
    ],
    [
      'the estimate when the caller leaves before there is an answer',
      { ...SENT, outcome: 'client-abort', reader: { ...reader(undefined, 0), isBlank: true } },
      'used',
      [100, 0],
      true,
    ],
    [
      'as reserved when it ended well and nothing could be read',
      { ...SENT, outcome: 'complete', reader: reader(undefined, 0) },
      undefined,
      [100, 0],
      true,
    ],
    [
      'as reserved in the background, whatever was seen',
      { ...SENT, outcome: 'client-abort', reader: reader(undefined, 7), isBackground: true },
      undefined,
      [100, 7],
      true,
    ],
    [
      'no tokens for an error in the background',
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
