import { afterAll, describe, expect, it } from 'vitest';
import { describeDecision } from '../../../cli/explain/explain.ts';
import { toCauseFacts } from '../../../cli/explain/logged-cause.ts';
import { SavedDecisions } from '../../../cli/machine/saved-decisions.ts';
import { SavedDenials } from '../../../cli/page/saved-denials.ts';
import { LimitNotes } from '../../../cli/run/output/limit-notes.ts';
import { REASONS } from '../../../core/denial/denial.ts';
import { REASON_RULES } from '../../../core/denial/deny-class.ts';
import { describeCause } from '../../../core/page/denial-cause.ts';
import { toDeniedCalls } from '../../../core/page/denied-calls.ts';
import { LogFormat } from '../../../sidecar/observe/records/log-format.ts';
import { parseLogLine } from '../../../sidecar/observe/records/log-line.ts';
import { denialOf } from '../../core/denial/denials.ts';
import { createFolder } from '../../folder.ts';
import { decisionOf } from '../../sidecar/observe/records/log-samples.ts';

const folder = createFolder();
afterAll(() => folder.remove());

const DENIALS = REASONS.filter((reason) => !reason.startsWith('UPSTREAM_'));

describe.each(DENIALS)('a denial for %s that names a limit', (reason) => {
  const denial = denialOf(REASON_RULES[reason].classes[0] ?? 'FORBIDDEN', reason, 1);
  const line = new LogFormat().decision({
    ...decisionOf('01MASJDKQXPNC96JYJ00000000'),
    outcome: 'deny',
    denial,
  });
  const decision = parseLogLine(line);
  if (decision?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const facts = toCauseFacts(decision, reason);
  const cause = describeCause(facts);

  it('is a sentence with that limit, and blames its amounts only if they are the cause', () => {
    expect(cause).toMatch(/^[A-Z].*agents\/code-review\/.*\.$/);
    expect(/would have exceeded|too large to ever fit|ahead of the pace|is 0,/.test(cause)).toBe(
      REASON_RULES[reason].byNumbers,
    );
  });

  it('has the same cause in the terminal, in explain and in the web UI', async () => {
    let said = '';
    const notes = new LimitNotes(
      (text) => {
        said += text;
      },
      new SavedDecisions(undefined, () => undefined),
    );
    notes.limited({ ...decision, wallMs: decision.ts, cause: facts, binding: facts.violation });
    folder.write('decisions.jsonl', line);
    const { denials } = toDeniedCalls(await new SavedDenials(() => [folder.path]).since(0));
    // The terminal announces a pending approval when it is requested.
    expect(said.includes(cause)).toBe(reason !== 'APPROVAL_PENDING');
    expect(describeDecision({ decision, settle: undefined })).toContain(`\n${cause}\n`);
    expect(denials.map(({ why }) => why)).toEqual([cause]);
  });
});

it('names the policy whose rule could not read a call', () => {
  expect(
    describeCause({ reason: 'CALL_NOT_READABLE', policy: 'default/mail', detail: 'A rule needs it.' }),
  ).toMatch(/^A rule needs it \(policy \S*mail\)\.$/);
});

it('explain shows the fix that a denial without a policy gave to the agent', () => {
  const denial = { ...denialOf('FORBIDDEN', 'ROUTE_NOT_METERED', 1), detail: 'Use another route.' };
  const line = new LogFormat().decision({
    ...decisionOf('01MASJDKQXPNC96JYJ00000000'),
    outcome: 'deny',
    denial,
  });
  const decision = parseLogLine(line);
  if (decision?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  expect(describeDecision({ decision, settle: undefined })).toContain('Use another route');
});

it.each([
  ['UPSTREAM_UNREACHABLE', 'Flyball could not connect to api.example.com.'],
  ['UPSTREAM_TIMEOUT', 'The upstream api.example.com did not respond in time.'],
  ['UPSTREAM_BROKEN', 'Flyball got no valid response from api.example.com.'],
  ['UPGRADE_NOT_FORWARDED', 'Flyball could not open a WebSocket to api.example.com.'],
] as const)('%s at a host is a failure that names the host, and is not a denial', async (reason, cause) => {
  const denial = {
    ...denialOf(REASON_RULES[reason].classes[0] ?? 'INVALID', reason, 0),
    host: 'api.example.com',
  };
  const line = new LogFormat().decision({
    ...decisionOf('01MASJDKQXPNC96JYJ00000000'),
    outcome: 'deny',
    denial,
  });
  const decision = parseLogLine(line);
  if (decision?.event !== 'decision') throw new Error('the line of a decision was not parsed');
  const explained = describeDecision({ decision, settle: undefined });
  expect(explained).toContain(cause);
  expect(explained).not.toContain('denied');
  folder.write('decisions.jsonl', line);
  expect(await new SavedDenials(() => [folder.path]).since(0)).toEqual([]);
});
