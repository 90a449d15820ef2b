// The settings of a control plane replica, except those of etcd.

import { BUDGET_SHARES } from '../core/lease/owner/hourly-usage.ts';
import { NOTICE_SETTINGS } from '../lib/notices/notice-settings.ts';
import { PRICE_SETTINGS } from '../lib/prices/price-settings.ts';
import { hostPort, oneOf, paths, string } from '../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../lib/runtime/settings.ts';
import { WEBHOOK_SETTINGS } from './approvals/webhook-settings.ts';
import { HUB_SETTINGS } from './clusters/hub-settings.ts';

export const CONTROL_SETTINGS = {
  policies: {
    flag: '--policies',
    env: 'FLYBALL_POLICIES',
    parser: paths(),
    doc:
      'A policy file, or a folder of .yaml, .yml and .json files. The flag may be repeated. All replicas ' +
      'use the policies of one elected replica. Changes apply without a restart.',
  },
  actor: {
    flag: '--actor',
    env: 'FLYBALL_ACTOR',
    parser: string('WHO'),
    doc: 'The author of policy changes in `flyball audit`; by default the operating system user.',
  },
  name: {
    flag: '--name',
    env: 'FLYBALL_REPLICA',
    parser: string('NAME'),
    doc: 'The unique name of this replica; by default host name and port.',
  },
  listen: {
    flag: '--listen',
    env: 'FLYBALL_LISTEN',
    parser: hostPort(),
    default: '127.0.0.1:15590',
    doc: 'Where to listen for sidecars; port 0 picks a free port. Without --token-file or --tls-ca, it must be a loopback address, and only your own account may connect.',
  },
  advertise: {
    flag: '--advertise',
    env: 'FLYBALL_ADVERTISE',
    parser: hostPort(),
    doc: 'The address to advertise to sidecars. Defaults to --listen, or to the host name if --listen is a wildcard.',
  },
  health: {
    flag: '--health',
    env: 'FLYBALL_HEALTH',
    parser: hostPort(),
    default: '127.0.0.1:15592',
    doc: 'Where to serve /healthz, /readyz and /metrics; port 0 picks a free port. Your own account on this machine also gets the administrative routes there, such as those for stops, approvals and budgets.',
  },
  tlsCert: {
    flag: '--tls-cert',
    env: 'FLYBALL_TLS_CERT',
    parser: string('FILE'),
    doc:
      'The PEM certificate that this replica presents to sidecars. Like --tls-key, --tls-ca and ' +
      '--token-file, it is reloaded without a restart.',
  },
  tlsKey: {
    flag: '--tls-key',
    env: 'FLYBALL_TLS_KEY',
    parser: string('FILE'),
    doc: 'The private key of the server certificate, in PEM.',
  },
  tlsCa: {
    flag: '--tls-ca',
    env: 'FLYBALL_TLS_CA',
    parser: string('FILE'),
    doc:
      'CA certificates in PEM. Only sidecars with a certificate signed by one of these CAs may connect. A ' +
      'certificate with the SPIFFE ID spiffe://DOMAIN/ns/NAMESPACE/pod/NAME is valid only for the sidecar ' +
      'NAME in NAMESPACE.',
  },
  tokenFile: {
    flag: '--token-file',
    env: 'FLYBALL_TOKEN_FILE',
    parser: string('FILE'),
    doc: 'A file with one token per line: only sidecars that send one of them may connect. A client with a token can impersonate any sidecar.',
  },
  budgetShares: {
    flag: '--budget-shares',
    env: 'FLYBALL_BUDGET_SHARES',
    parser: oneOf(BUDGET_SHARES),
    default: 'by-use',
    doc:
      'How much of a budget each sidecar leases in advance. With by-use, a sidecar leases up to what it ' +
      'spent in the last hour, or the cost of five calls if that is more. by-pace is like by-use, but ' +
      "extrapolates a new sidecar's spending to a full hour. With large, a quarter of the remaining " +
      'budget is divided among the sidecars. A larger lease lasts longer in an outage, but can be lost if ' +
      'its sidecar dies. Use the same value on all replicas.',
  },
  concurrencyShares: {
    flag: '--concurrency-shares',
    env: 'FLYBALL_CONCURRENCY_SHARES',
    parser: oneOf(['on', 'off']),
    default: 'on',
    doc: 'Whether sidecars lease slots of concurrency limits, so that calls are allowed during an outage. With off, they ask the control plane before every call. Use the same value on all replicas.',
  },
  ...HUB_SETTINGS,
  ...WEBHOOK_SETTINGS,
  ...NOTICE_SETTINGS,
  ...PRICE_SETTINGS,
} as const satisfies SettingsTable;

export type ControlSettings = SettingsOf<typeof CONTROL_SETTINGS>;
