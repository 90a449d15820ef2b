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
    doc: 'A policy file, or a folder of .yaml, .yml and .json files. The flag may be repeated. One replica publishes them; changes apply without a restart.',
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
    doc: 'Where to listen for sidecars; port 0 picks a free port. A non-loopback address requires certificates.',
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
    doc: 'Where to serve /healthz, /readyz and /metrics, and for local clients only, /v1/control, /v1/shares, /v1/audit, /v1/forget and the routes for stops, approvals, budgets and usage; port 0 picks a free port.',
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
    doc: 'The private key of the server certificate, in PEM.',
  },
  tlsCa: {
    flag: '--tls-ca',
    env: 'FLYBALL_TLS_CA',
    parser: string('FILE'),
    doc: 'CA certificates in PEM. Only sidecars with a certificate signed by one of these CAs may connect. A certificate named like spiffe://example.com/ns/NAMESPACE/pod/NAME is valid only for that sidecar.',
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
    doc: 'How much of a budget sidecars lease. by-use: each leases at most what it used in the last hour, or five calls. by-pace: the same, but its first hour is extrapolated. large: together they lease a quarter of the remainder, which lasts longer in an outage but costs more when a sidecar is lost. Use the same value on all replicas.',
  },
  concurrencyShares: {
    flag: '--concurrency-shares',
    env: 'FLYBALL_CONCURRENCY_SHARES',
    parser: oneOf(['on', 'off']),
    default: 'on',
    doc: 'Whether sidecars lease slots of concurrency limits, so that calls are allowed during an outage. off: every call is reserved at the owner. Use the same value on all replicas.',
  },
  ...HUB_SETTINGS,
  ...WEBHOOK_SETTINGS,
  ...NOTICE_SETTINGS,
  ...PRICE_SETTINGS,
} as const satisfies SettingsTable;

export type ControlSettings = SettingsOf<typeof CONTROL_SETTINGS>;
