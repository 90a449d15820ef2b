import { expect, it } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { toCause } from '../../../core/denial/message.ts';
import { LogFormat } from '../../../sidecar/observe/records/log-format.ts';
import { parseLogLine } from '../../../sidecar/observe/records/log-line.ts';
import { DENIAL, decisionOf, VIOLATION } from '../../sidecar/observe/records/log-samples.ts';

it('explain describes causes with the same wording as the denial', () => {
  const violation = { ...VIOLATION, maxPerCall: 3_000, ahead: 2, debt: 70, reserved: 400, remaining: 0 };
  const denial = { ...DENIAL, detail: '', violations: [violation] };
  const decision = parseLogLine(
    new LogFormat().decision({ ...decisionOf('01MASJDKQXPNC96JYJ00000000'), denial }),
  );
  if (decision?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const causes = describeDecision({ decision, settle: undefined }).match(/(?<=^ {2}).+/gm) ?? [];
  expect(causes).toHaveLength(4);
  expect(toCause(denial)).toContain(causes.join(' '));
});

it.each([
  ['Day', true],
  [undefined, false],
] as const)('explain says why a budget with money left holds a call (period: %s)', (period, isExplained) => {
  const line = parseLogLine(
    new LogFormat().decision({ ...decisionOf('01MASJDKQXPNC96JYJ00000000'), denial: DENIAL }),
  );
  if (line?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const limits = line.limits.map((limit) => ({ ...limit, unit: 'USD', ...(period && { period }) }));
  const text = describeDecision({ decision: { ...line, outcome: 'hold', limits }, settle: undefined });
  expect(text.includes('running calls could use up the rest')).toBe(isExplained);
});

it.each([
  ['SPEND_RATE_EXCEEDED', { unit: 'USD', period: 'Day' }, 'set a lower max_tokens'],
  ['CONCURRENCY_EXCEEDED', { unit: 'Concurrency' }, 'slots are kept for higher priorities'],
  ['REQUEST_RATE_EXCEEDED', { limit: 'calls:paused', per: 'model' }, 'calls to this model are paused'],
] as const)('explain gives the cause of %s that the amounts do not show', (reason, given, words) => {
  const line = parseLogLine(
    new LogFormat().decision({ ...decisionOf('01MASJDKQXPNC96JYJ00000000'), denial: DENIAL }),
  );
  if (line?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const limits = line.limits.map((limit) => ({ ...limit, ...given }));
  const priorities = { namespace: 'Low', cluster: 'Low' } as const;
  const decision = { ...line, reason, limits, priorities };
  expect(describeDecision({ decision, settle: undefined })).toContain(words);
});

it("explain shows the end of a runaway's hold in local time", () => {
  const line = parseLogLine(new LogFormat().decision(decisionOf('01MASJDKQXPNC96JYJ00000000')));
  if (line?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const decision = { ...line, reason: '', detail: 'That call is held until 2027-01-15T12:00:07Z.' } as const;
  expect(describeDecision({ decision, settle: undefined })).toMatch(/until 2027-01-1\d \d\d:\d\d:07 UTC/);
});
