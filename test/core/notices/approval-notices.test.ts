// What an approver is told about open requests.

import { expect, it } from 'vitest';
import type { Approval } from '../../../core/approvals/approval.ts';
import { toApprovalNotices } from '../../../core/notices/approval-notices.ts';
import { toKubectlCommand } from '../../../core/notices/notice.ts';
import { pageOf } from '../../../lib/notices/channel.ts';

const HOUR_MS = 3_600_000;

function requestsAt(askedMs: number, count: number): Approval[] {
  const question = {
    namespace: 'support',
    agent: 'chat',
    policy: 'support/p',
    what: 'the tool refund',
    digest: '',
    shown: 'secret',
  };
  const progress = {
    subject: '',
    state: 'open',
    askedMs,
    untilMs: 9 * HOUR_MS,
    by: '',
    answeredMs: 0,
    claim: '',
    isNotified: false,
  } as const;
  return Array.from({ length: count }, (_, at) => ({
    ...question,
    ...progress,
    id: `r${askedMs + at}`,
    user: `ann${at}`,
  }));
}

it('names the user, and links to the request in the web UI', () => {
  const origin = { source: '', runbook: undefined, page: new URL('https://flyball.example.com') };
  const notices = toApprovalNotices(requestsAt(0, 1), toKubectlCommand, 0);
  expect(notices.map((notice) => `${notice.cause} ${notice.wayOut} ${pageOf(notice, origin)}`)).toEqual([
    expect.stringMatching(
      /on behalf of user ann0.*in the web UI.*example.com\/\?namespace=support&request=r0$/,
    ),
  ]);
  expect(JSON.stringify(notices)).not.toContain('secret');
});

it.each([
  [0, ['summary']],
  [2, ['summary', 'r3600000', 'r3600001']],
  [11, ['summary']],
])('beside 500 older requests, %i new ones are announced as %j', (count, expected) => {
  const notices = toApprovalNotices(
    [...requestsAt(0, 500), ...requestsAt(HOUR_MS, count)],
    toKubectlCommand,
    HOUR_MS,
  );
  expect(notices.map(({ labels }) => labels.request ?? 'summary')).toEqual(expected);
});
