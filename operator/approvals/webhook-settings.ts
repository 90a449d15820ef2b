// Settings for the approval webhook.

import {
  credentialUrls,
  hostPort,
  type SettingParser,
  string,
  url,
} from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

/** The webhook of each namespace. The key '' is for all others. */
export type WebhookUrls = ReadonlyMap<string, URL>;

const SINGLE = url('https://approvals.example.com/flyball');

const URLS: SettingParser<WebhookUrls> = {
  ...SINGLE,
  form: '[NAMESPACE=]URL,...',
  parse: (text) => {
    const value = new Map<string, URL>();
    // A URL may contain commas too.
    for (const entry of text.trim().split(/\s*,\s*(?=(?:[^\s,=]+=)?https?:)/i)) {
      const [, namespace = '', address = entry] = /^([a-z0-9-]+)=(.*)$/s.exec(entry) ?? [];
      const parsed = SINGLE.parse(address);
      if (parsed.kind === 'invalid') return parsed;
      if (value.has(namespace))
        return {
          kind: 'invalid',
          problem: 'has two URLs for the same namespaces: give each namespace one, as NAMESPACE=URL',
        };
      value.set(namespace, parsed.value);
    }
    return { kind: 'valid', value };
  },
};

export const WEBHOOK_SETTINGS = {
  approvalUrl: {
    flag: '--approval-url',
    env: 'FLYBALL_APPROVAL_URL',
    parser: credentialUrls(URLS),
    doc: 'The URL to which each approval request is sent, with the arguments of its call, and later its verdict. The events of a namespace go to its own URL instead, if it has one. Requires --approval-key-file.',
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
