// Pins what docs/reference/compatibility.md promises about the text of a denial. released.jsonl has the texts that
// version 0.4 gave for `denialOf(class, reason, 1)`. Never rewrite it.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { denyWaiting, isApprovalWait } from '../../../../core/approvals/approval-denials.ts';
import type { DenyClass, Reason } from '../../../../core/denial/denial.ts';
import { toMessage } from '../../../../core/denial/message.ts';
import { toToolResultText } from '../../../../core/denial/tool-result.ts';
import { createNotice, hasNotice, toErrorText } from '../../../../sidecar/protocol/tool-calls/notice.ts';
import { denialOf, sampleDenial, sampleViolation } from '../denials.ts';

type Released = { class: DenyClass; reason: Reason; message: string; toolResult: string };

const RELEASED: readonly Released[] = readFileSync(new URL('released.jsonl', import.meta.url), 'utf8')
  .trimEnd()
  .split('\n')
  .map((line) => JSON.parse(line));

const STABLE = [
  /^\[[^\]]*\]\n/,
  /^(?:Rate limit reached|Limit reached|Budget used up|The call is too large|The call is not allowed).*?\.(?= [A-Z])/m,
  /(?<=NOT run\. )(?:Rate limit|Limit) reached.*?\.(?= [A-Z])/,
  /The call was not executed\.|The upstream may have executed the call\.|The tool was NOT run\./,
  /Please try again in [\d.]+s\.$/,
  /It fits again in \d+ s(?: \(.*?\))?/,
  /call it again unchanged after \d+ seconds/,
];

/** Words at which a framework waits, retries or gives up. */
const TRIGGERS =
  /try again|retry|billing|quota|credit|resets? (?:at|in)|rate.?limit|too many requests|overloaded|time[d ]*out|\b(?:429|5\d\d)\b/gi;

function stablePartsOf(text: string): (string | undefined)[] {
  return STABLE.map((pattern) => pattern.exec(text)?.[0]);
}

function triggersOf(text: string): string[] {
  return [...new Set(text.toLowerCase().match(TRIGGERS))].sort();
}

describe.each([
  ['message', toMessage],
  ['toolResult', toToolResultText],
] as const)('compared with version 0.4, the %s', (field, toText) => {
  it.each(RELEASED)('of $class $reason has the same stable parts and trigger words', (released) => {
    const [then, now] = [released[field], toText(denialOf(released.class, released.reason, 1))];
    expect(stablePartsOf(then).filter(Boolean)).not.toEqual([]);
    expect(stablePartsOf(now)).toEqual(stablePartsOf(then));
    expect(triggersOf(now)).toEqual(triggersOf(then));
  });
});

it('a withheld tool call is announced as in version 0.4, whose notices are still recognized', () => {
  const id = '01MASJDKQXPNC96JYJ00000000';
  const released = `\n\n[The tool rm was not run: A person has denied this call. (flyball ${'a'.repeat(24)}, decision ${id})]\n\n`;
  expect(hasNotice(released, [])).toBe(true);
  expect(createNotice('rm', sampleDenial(), id).text).toMatch(/^\n\n\[The tool rm was not run: /);
  expect(toErrorText('rm', sampleDenial())).toMatch(/^The tool rm was not run: \[RATE_LIMITED /);
});

it('a pending approval is worded and recognized as in version 0.4', () => {
  const released = 'This call waits for a person to answer the approval request k3.';
  const { detail } = denyWaiting(
    { policy: sampleViolation().policy, violations: [] },
    { kind: 'open', id: 'k3', by: '' },
    0,
  );
  expect(detail.slice(0, released.length)).toBe(released);
  expect(isApprovalWait(`${released} After a yes the same call passes.`)).toBe(true);
});
