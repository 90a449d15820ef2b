// The settings of a relay. The chart provides all of them.

import { RELAY_PORT } from '../../lib/agent-env/fence.ts';
import { HEALTH_PORT } from '../../lib/agent-env/ports.ts';
import { duration, hostPort, longText, string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';

export const RELAY_SETTINGS = {
  listen: {
    env: 'FLYBALL_RELAY_LISTEN',
    parser: hostPort(),
    default: `*:${RELAY_PORT}`,
    doc: 'Where to accept tunnels.',
  },
  health: {
    env: 'FLYBALL_RELAY_HEALTH',
    parser: hostPort(),
    default: `*:${HEALTH_PORT}`,
    doc: 'Where to serve probes and metrics. Sidecars test their fence by connecting there.',
  },
  namespace: {
    env: 'FLYBALL_NAMESPACE',
    parser: string('NAME'),
    default: 'default',
    doc: 'The namespace whose sidecars may open tunnels.',
  },
  hosts: {
    env: 'FLYBALL_RELAY_HOSTS',
    parser: longText('HOST,...', 'hosts and networks, as in NO_PROXY'),
    doc: 'The internal hosts, IP addresses and networks that the relay may connect to.',
  },
  tls: {
    env: 'FLYBALL_RELAY_TLS',
    parser: string('DIR'),
    default: '/var/run/flyball-tls',
    doc: 'The folder with tls.crt and tls.key. They are reloaded when they change.',
  },
  serviceAccount: {
    env: 'FLYBALL_RELAY_SERVICE_ACCOUNT',
    parser: string('DIR'),
    default: '/var/run/secrets/kubernetes.io/serviceaccount',
    doc: "The folder with the token and CA for reading the cluster's public keys.",
  },
  grace: {
    env: 'FLYBALL_GRACE',
    parser: duration(),
    default: '10m',
    doc: 'How long a terminating relay waits for its open tunnels.',
  },
} as const satisfies SettingsTable;

export type RelaySettings = SettingsOf<typeof RELAY_SETTINGS>;
