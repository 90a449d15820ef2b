import { expect, it } from 'vitest';
import { describeApproval, describeVerdict, describeWaiting } from '../../../cli/approvals/approval-lines.ts';
import type { Approval } from '../../../core/approvals/approval.ts';
import { showCall } from '../../../core/approvals/shown-call.ts';
import { toApprovalSentence } from '../../../core/page/sentences.ts';

const HASH = '3f9a1c07'.repeat(8);
const REQUEST: Approval = {
  id: 'a1',
  subject: '',
  state: 'open',
  askedMs: 0,
  untilMs: 1,
  answeredMs: 0,
  by: '',
  claim: '',
  namespace: 'default',
  agent: 'claude',
  user: HASH,
  policy: 'tools',
  isOfMember: true,
  what: 'Bash',
  digest: '',
  shown: `git reset ${HASH}`,
  isNotified: false,
};

it.each([
  [HASH, '3f9a1c07…'],
  [`user_${HASH}`, 'user_3f9a1c07…'],
  ['0B7E4C1A-52D3-4F6E-9A88-7C1D2E3F4A5B', '0B7E4C1A…'],
  ['ann.with.a.very.long.name@research.example.com', 'ann.with.a.very.long.name@research.example.com'],
])('an approval request shows the user %s as %s, and its arguments in full', (user, shown) => {
  const request = { ...REQUEST, user };
  expect(describeApproval(request)).toContain(`user ${shown}\n  git reset ${HASH}`);
  expect(toApprovalSentence(request, undefined, { wallMs: 0, timeZone: 'UTC' })).toContain(`user ${shown}.`);
  const budget = { rule: '', key: [], payer: '', unit: 'Requests', amount: 1 } as const;
  expect(describeVerdict({ ...request, budget, what: `more for user ${user}` })).toContain(
    `(user ${shown}): 1 Requests more for user ${shown} (`,
  );
});

it('names the namespace default and a generated user only in a cluster', () => {
  const request = { ...REQUEST, namespace: 'default', policy: 'default/p', user: HASH, isOfMember: false };
  expect(describeApproval(request)).not.toMatch(/default|user/);
  expect(describeApproval(request, { isInCluster: true })).toContain(' in default, user 3f9a1c07…');
});

it.each([
  ['approved', '"always" allows acme.org in all sessions of claude'],
  ['denied', '"always" no longer allows acme.org in all sessions of claude'],
] as const)('a remembered approval that is %s says: %s', (state, line) => {
  expect(describeApproval({ ...REQUEST, state, remember: 'always', addresses: ['acme.org'] })).toContain(
    line,
  );
});

it("shows a file's path before its content, whose lines cannot fill the screen", () => {
  const shown =
    showCall('', { content: 'say("a\\n",  "b":1)\n'.repeat(200), file_path: '/shop/main.py' }) ?? '';
  const lines = describeApproval({ ...REQUEST, shown })
    .split('\n')
    .slice(2, -1);
  expect(lines[0]).toBe('  {"file_path":"/shop/main.py",');
  expect(lines.pop()).toMatch(/^ {2}to see the whole call, run the approvals command with the ID /);
  expect(lines).toHaveLength(13);
  expect(lines.map((line) => line.trimStart()).join('')).toBe(shown);
});

it('wraps its sentences between words', () => {
  const request = { ...REQUEST, shown: '', what: 'the tool Bash (a push to a repository, unknown address)' };
  const lines = describeApproval(request, { columns: 40 }).split('\n');
  const waiting = describeWaiting(request, {}, 'prompt', 40).split('\n');
  expect([...lines, ...waiting].filter(({ length }) => length > 40)).toEqual([]);
  expect(waiting).toContainEqual(expect.stringContaining(`flyball approve ${request.id},`));
  expect(lines.join(' ').split(/\s+/)).toEqual(describeApproval(request).split(/\s+/));
});

it('says after a whole call whether parts of it are still cut', () => {
  const warns = (wholeCall: string): boolean =>
    describeApproval(REQUEST, { wholeCall }).includes('an approval also covers the parts marked [CUT]');
  expect([warns('{"a":"b[CUT: 9 characters]}'), warns('{"a":"b"}')]).toEqual([true, false]);
});
