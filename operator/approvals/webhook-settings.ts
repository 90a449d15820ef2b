// Settings for the approval webhook.

import { credentialUrls, hostPort, string, url } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

export const WEBHOOK_SETTINGS = {
  approvalUrl: {
    flag: '--approval-url',
    env: 'FLYBALL_APPROVAL_URL',
    parser: credentialUrls(url('https://approvals.example.com/flyball')),
    doc: 'The URL to which each new approval request is sent, with the arguments of its call. Requires --approval-key-file.',
  },
  approvalListen: {
    flag: '--approval-listen',
    env: 'FLYBALL_APPROVAL_LISTEN',
    parser: hostPort(),
    doc: 'Where to listen for signed verdicts on approval requests. Requires --approval-key-file.',
  },
  approvalKeyFile: {
    flag: '--approval-key-file',
    env: 'FLYBALL_APPROVAL_KEY_FILE',
    parser: string('FILE'),
    doc: 'Keys that sign approval requests and verdicts, one per line: whsec_ followed by 24 to 64 random bytes in base64. Reloaded for each message.',
  },
} as const satisfies SettingsTable;

export type WebhookSettings = Partial<SettingsOf<typeof WEBHOOK_SETTINGS>>;
