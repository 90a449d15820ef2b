// The settings of a control plane replica, except those of etcd.

import { BUDGET_SHARES } from '../core/lease/owner/hourly-use.ts';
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
    doc: 'A policy file, or a directory of .yaml, .yml and .json files. The flag may be repeated. One replica publishes them; changes apply without a restart.',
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
    doc: 'Where to listen for sidecars; port 0 = any. An address that other machines reach needs certificates.',
  },
  advertise: {
    flag: '--advertise',
    env: 'FLYBALL_ADVERTISE',
    parser: hostPort(),
    doc: 'The address that is announced to sidecars. By default that of --listen, or the host name if --listen is a wildcard.',
  },
  health: {
    flag: '--health',
    env: 'FLYBALL_HEALTH',
    parser: hostPort(),
    default: '127.0.0.1:15592',
    doc: 'Where to serve /healthz, /readyz and /metrics, and to this machine alone /v1/control, /v1/shares, /v1/audit, /v1/forget and the routes for stops, approvals, budgets and usage; port 0 = any.',
  },
  tlsCert: {
    flag: '--tls-cert',
    env: 'FLYBALL_TLS_CERT',
    parser: string('FILE'),
    doc: 'The server certificate for sidecars, in PEM. This file and the next three are reloaded while running.',
  },
  tlsKey: {
    flag: '--tls-key',
    env: 'FLYBALL_TLS_KEY',
    parser: string('FILE'),
    doc: 'The key of that certificate, in PEM.',
  },
  tlsCa: {
    flag: '--tls-ca',
    env: 'FLYBALL_TLS_CA',
    parser: string('FILE'),
    doc: 'CA certificates in PEM. Only sidecars with a certificate signed by one of these CAs may connect. A certificate named like spiffe://example.com/ns/NAMESPACE/pod/NAME is valid for that sidecar alone.',
  },
  tokenFile: {
    flag: '--token-file',
    env: 'FLYBALL_TOKEN_FILE',
    parser: string('FILE'),
    doc: 'Tokens, one a line: only sidecars that send one of them may connect. A client with a token can pose as any sidecar.',
  },
  budgetShares: {
    flag: '--budget-shares',
    env: 'FLYBALL_BUDGET_SHARES',
    parser: oneOf(BUDGET_SHARES),
    default: 'by-use',
    doc: 'How much of a budget sidecars hold. by-use: each at most an hour of its own use, or five calls. large: together a quarter of what is left, which lasts longer in an outage and costs more when a sidecar is lost. Give all replicas the same value.',
  },
  concurrencyShares: {
    flag: '--concurrency-shares',
    env: 'FLYBALL_CONCURRENCY_SHARES',
    parser: oneOf(['on', 'off']),
    default: 'on',
    doc: 'Whether sidecars hold slots of concurrency limits, so that calls pass in an outage. off: every call is reserved at the owner. Give all replicas the same value.',
  },
  ...HUB_SETTINGS,
  ...WEBHOOK_SETTINGS,
  ...NOTICE_SETTINGS,
  ...PRICE_SETTINGS,
} as const satisfies SettingsTable;

export type ControlSettings = SettingsOf<typeof CONTROL_SETTINGS>;
