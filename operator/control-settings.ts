// The settings of a control plane replica, except those of etcd.

import { hostPort, string } from '../runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../runtime/settings.ts';
import { NOTICE_SETTINGS } from '../wire/notices/notice-settings.ts';
import { WEBHOOK_SETTINGS } from './approvals/webhook-settings.ts';

export const CONTROL_SETTINGS = {
  policies: {
    flag: '--policies',
    env: 'FLYBALL_POLICIES',
    parser: string('PATH'),
    doc: 'A policy file, or a directory of .yaml, .yml and .json files. One replica publishes them; changes are taken over while running.',
  },
  actor: {
    flag: '--actor',
    env: 'FLYBALL_ACTOR',
    parser: string('WHO'),
    doc: 'Who changes policies, for the record of `flyball audit`; by default the user of the system.',
  },
  name: {
    flag: '--name',
    env: 'FLYBALL_REPLICA',
    parser: string('NAME'),
    doc: 'Name of this replica, unlike that of every other; by default host name and port.',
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
    doc: 'The address that sidecars are told; by default that of --listen, or the host name when that is every address.',
  },
  health: {
    flag: '--health',
    env: 'FLYBALL_HEALTH',
    parser: hostPort(),
    default: '127.0.0.1:15592',
    doc: 'Where to serve /healthz, /readyz and /metrics, and to this machine alone /v1/control, /v1/shares, /v1/audit, /v1/forget, /v1/stop, /v1/stops and /v1/approvals; port 0 = any.',
  },
  tlsCert: {
    flag: '--tls-cert',
    env: 'FLYBALL_TLS_CERT',
    parser: string('FILE'),
    doc: 'Our certificate for sidecars, in PEM. Read anew while running, as the three below.',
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
    doc: 'PEM certificates that those of sidecars must be signed with: only who has one may connect. One with a name such as spiffe://example.com/ns/NAMESPACE/pod/NAME is good for that sidecar alone.',
  },
  tokenFile: {
    flag: '--token-file',
    env: 'FLYBALL_TOKEN_FILE',
    parser: string('FILE'),
    doc: 'Tokens, one a line: only sidecars that send one of them may connect. Whoever has one can pose as any sidecar.',
  },
  ...WEBHOOK_SETTINGS,
  ...NOTICE_SETTINGS,
} as const satisfies SettingsTable;

export type ControlSettings = SettingsOf<typeof CONTROL_SETTINGS>;
