// The settings for notices, shared by standalone sidecars and replicas. They are not policy fields, because the URLs
// are secrets and a policy's author must not choose where a replica connects.

import { type SettingParser, secret, string, url } from '../runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../runtime/settings.ts';
import { webhookKeys } from '../runtime/webhook-keys.ts';

/** A Slack webhook for all notices, or for those of the namespaces that match a glob. */
export type SlackWebhook = URL | { readonly namespace: string; readonly url: URL };

/** Like `urls`, but allows a user and password, because the setting is secret. */
function receivers<Entry>(
  example: string,
  parseEntry: (text: string) => Entry | undefined,
): SettingParser<readonly Entry[]> {
  const hint = `an http or https URL such as ${example}, with USER:PASSWORD@ if required; separate multiple URLs with commas`;
  return {
    form: 'RECEIVER,...',
    hint,
    secret: true,
    parse: (text) => {
      const parsed = text
        .trim()
        .split(/\s*[,\n]\s*/)
        .map((each) => parseEntry(each));
      const value = parsed.filter((each) => each !== undefined);
      return value.length === parsed.length
        ? { kind: 'valid', value }
        : { kind: 'invalid', problem: `is not a valid URL; expected ${hint}` };
    },
  };
}

function parseUrl(text: string): URL | undefined {
  const parsed = URL.parse(text);
  return parsed !== null && /^https?:$/.test(parsed.protocol) ? parsed : undefined;
}

function parseWebhook(text: string): SlackWebhook | undefined {
  const [, namespace, address = text] = /^([a-z0-9*?-]+)=(.*)$/s.exec(text) ?? [];
  const parsed = parseUrl(address);
  return namespace === undefined ? parsed : parsed && { namespace, url: parsed };
}

/** The notice settings. Secrets have no flags, because any user of a machine can read a command line. */
export const NOTICE_SETTINGS = {
  noticeSlack: {
    env: 'FLYBALL_NOTICE_SLACK',
    parser: secret(receivers('https://hooks.slack.com/services/T0/B0/XXXX', parseWebhook)),
    doc: 'Slack-compatible webhooks that receive notices about approval requests, budgets, runaways and stops. To send a webhook only the notices of one namespace, write NAMESPACE=URL. NAMESPACE may be a glob. If sidecars use a control plane, set this variable only on the control plane. See docs/kubernetes/alerts.md#notices-in-slack-and-alertmanager.',
  },
  noticeAlertmanager: {
    env: 'FLYBALL_NOTICE_ALERTMANAGER',
    parser: secret(receivers('http://alertmanager:9093', parseUrl)),
    doc: 'Alertmanagers that receive the notices as alerts. For an Alertmanager cluster, list every member.',
  },
  noticeKeys: {
    env: 'FLYBALL_NOTICE_KEYS',
    parser: secret(webhookKeys()),
    doc: 'Keys for signing notices; without a key, notices are unsigned.',
  },
  noticeSource: {
    env: 'FLYBALL_NOTICE_SOURCE',
    parser: string('NAME'),
    doc: 'The sender name in notices. By default, a sidecar uses its host name, and a control plane uses "flyball".',
  },
  noticeRunbook: {
    env: 'FLYBALL_NOTICE_RUNBOOK',
    parser: url('https://wiki.example.com/flyball/notices'),
    doc: 'The URL of the runbook to which notices link: either docs/help/runbook.md or your own version of it.',
  },
} as const satisfies SettingsTable;

/** `pageUrl` is the address of the web UI, which only an operator knows. */
export type NoticeSettings = Partial<SettingsOf<typeof NOTICE_SETTINGS>> & {
  readonly pageUrl?: URL | undefined;
};

/** Whether any notice receiver is configured. */
export function hasReceivers({ noticeSlack, noticeAlertmanager }: NoticeSettings): boolean {
  return noticeSlack !== undefined || noticeAlertmanager !== undefined;
}
