// The settings of an operator, except those for etcd, the API server and injection.

import { X509Certificate } from 'node:crypto';
import { NOTICE_SETTINGS, type NoticeSettings } from '../../lib/notices/notice-settings.ts';
import { PRICE_SETTINGS } from '../../lib/prices/price-settings.ts';
import {
  boolean,
  hostPort,
  longText,
  type SettingParser,
  string,
} from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';
import { WEBHOOK_SETTINGS, type WebhookSettings } from '../approvals/webhook-settings.ts';
import { CONTROL_SETTINGS } from '../control-settings.ts';
import type { ReplicaSettings } from '../start-replica.ts';
import { fences } from './fence-settings.ts';
import { CLUSTER_PAGE_SETTINGS, type ClusterPageSettings } from './page/page-settings.ts';

const { name, listen, advertise, health, budgetShares, concurrencyShares, hubUrl, hubTls } = CONTROL_SETTINGS;

/** Parses PEM certificates. TLS would ignore invalid ones, and then reject every client. */
function certificates(): SettingParser<string> {
  return {
    ...longText('PEM', 'one or more CA certificates'),
    parse: (text) => {
      try {
        new X509Certificate(text);
        return { kind: 'valid', value: text };
      } catch {
        return { kind: 'invalid', problem: 'must be one or more PEM certificates' };
      }
    },
  };
}

export const OPERATOR_SETTINGS = {
  name,
  listen: { ...listen, default: '*:15590', doc: 'Where to listen for sidecars.' },
  advertise,
  health: { ...health, default: '*:15592' },
  webhook: {
    flag: '--webhook',
    env: 'FLYBALL_WEBHOOK',
    parser: hostPort(),
    default: '*:15594',
    doc: 'Where to serve the admission webhooks for new pods and changed policies.',
  },
  webhookClientCa: {
    env: 'FLYBALL_WEBHOOK_CLIENT_CA',
    parser: certificates(),
    doc: "The CA of the API server's client certificate. If it is set, the admission webhooks reject all other clients.",
  },
  namespace: {
    flag: '--namespace',
    env: 'FLYBALL_NAMESPACE',
    parser: string('NAME'),
    default: 'flyball',
    doc: 'The namespace that the operator runs in.',
  },
  service: {
    flag: '--service',
    env: 'FLYBALL_SERVICE',
    parser: string('NAME'),
    default: 'flyball',
    doc: 'The Service through which the API server and sidecars reach the operator; also the name of its webhook configuration.',
  },
  ownEtcd: {
    flag: '--own-etcd',
    env: 'FLYBALL_OWN_ETCD',
    parser: string('NAME'),
    doc: 'The name of the Service and of the certificate Secret of the etcd that the chart installs. The operator creates those certificates.',
  },
  injectWithoutEtcd: {
    env: 'FLYBALL_INJECT_WITHOUT_ETCD',
    parser: boolean(),
    default: 'true',
    doc: 'Stay ready while etcd is unavailable, so that new pods still get a sidecar.',
  },
  fences: {
    env: 'FLYBALL_FENCES',
    parser: fences(),
    default: '{}',
    doc: "The fenced namespaces, each with the egress rules that the chart's value `fences` gives its pods.",
  },
  sidecarSettings: {
    env: 'FLYBALL_SIDECAR_SETTINGS',
    parser: longText('JSON', 'an object with string values, such as {"unpricedModels": "deny"}'),
    doc: "Prices and user keys to send to every sidecar: the chart's `sidecar` values, as a JSON object with string values.",
  },
  budgetShares,
  concurrencyShares,
  hubUrl,
  hubTls,
  ...CLUSTER_PAGE_SETTINGS,
  ...WEBHOOK_SETTINGS,
  ...NOTICE_SETTINGS,
  ...PRICE_SETTINGS,
} as const satisfies SettingsTable;

type ReplicaKeys =
  'sidecarSettings' | 'pricesUrl' | 'budgetShares' | 'concurrencyShares' | 'hubUrl' | 'hubTls';

export type OperatorSettings = Omit<
  SettingsOf<typeof OPERATOR_SETTINGS>,
  keyof WebhookSettings | keyof ClusterPageSettings | keyof NoticeSettings | ReplicaKeys | 'webhookClientCa'
> &
  Pick<ReplicaSettings, ReplicaKeys> & {
    readonly webhookClientCa?: string | undefined;
  } & ClusterPageSettings &
  NoticeSettings &
  WebhookSettings;
