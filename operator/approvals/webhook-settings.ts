// Settings for the approval webhook.

import { hostPort, string, url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

export const WEBHOOK_SETTINGS = {
  approvalUrl: {
    flag: '--approval-url',
    env: 'FLYBALL_APPROVAL_URL',
    parser: url('https://approvals.example.com/flyball'),
    doc: 'Where each new approval request is sent, with the arguments of its call. It needs --approval-key-file.',
  },
  approvalListen: {
    flag: '--approval-listen',
    env: 'FLYBALL_APPROVAL_LISTEN',
    parser: hostPort(),
    doc: 'Where to listen for signed answers to approval requests. It needs --approval-key-file.',
  },
  approvalKeyFile: {
    flag: '--approval-key-file',
    env: 'FLYBALL_APPROVAL_KEY_FILE',
    parser: string('FILE'),
    doc: 'Keys that sign those requests and answers, one a line: whsec_ and 24 to 64 random bytes in base64. Read again for each message.',
  },
} as const satisfies SettingsTable;

export type WebhookSettings = Partial<SettingsOf<typeof WEBHOOK_SETTINGS>>;
