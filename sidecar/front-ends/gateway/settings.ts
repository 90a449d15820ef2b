// Settings for running a gateway and for joining one.

import { globs } from '../../../lib/runtime/name-parsers.ts';
import { boolean, duration, hostPort, oneOf, string } from '../../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../../lib/runtime/settings.ts';
import type { SidecarSettings } from '../../settings/settings.ts';

/** Tokens for other audiences, such as the API server, are rejected, so that their receivers cannot replay them. */
export const SERVICE_ACCOUNT_AUDIENCE = 'flyball-gateway';

export const GATEWAY_SETTINGS = {
  listen: {
    flag: '--listen',
    env: 'FLYBALL_GATEWAY_LISTEN',
    removedEnv: 'FLYBALL_TEAM_LISTEN',
    parser: hostPort(),
    doc:
      'Run as a gateway that serves calls only here, as in *:15443. Requires TLS or --plain-http, and one of ' +
      '--token-keys, --user-keys, --service-accounts and --client-ca. See docs/guides/gateway-linux.md.',
  },
  tlsCert: {
    flag: '--tls-cert',
    env: 'FLYBALL_GATEWAY_TLS_CERT',
    removedEnv: 'FLYBALL_TEAM_TLS_CERT',
    parser: string('FILE'),
    doc: 'PEM certificate chain for --listen. Like the other files for --listen, it is reloaded when it changes.',
  },
  tlsKey: {
    flag: '--tls-key',
    env: 'FLYBALL_GATEWAY_TLS_KEY',
    removedEnv: 'FLYBALL_TEAM_TLS_KEY',
    parser: string('FILE'),
    doc: 'PEM private key for --tls-cert.',
  },
  plainHttp: {
    flag: '--plain-http',
    env: 'FLYBALL_GATEWAY_PLAIN_HTTP',
    removedEnv: 'FLYBALL_TEAM_PLAIN_HTTP',
    parser: boolean(),
    default: 'false',
    doc: 'Serve --listen without TLS. Use it only behind a mesh or proxy that encrypts the traffic, which contains tokens and prompts.',
  },
  tokenKeys: {
    flag: '--token-keys',
    env: 'FLYBALL_GATEWAY_TOKEN_KEYS',
    removedEnv: 'FLYBALL_TEAM_TOKEN_KEYS',
    parser: string('FILE'),
    doc: "Public keys that verify tokens from flyball token, in PEM or as a JSON Web Key Set. You can combine them with an identity provider's --user-keys. The file may be created later.",
  },
  serviceAccounts: {
    flag: '--service-accounts',
    env: 'FLYBALL_GATEWAY_SERVICE_ACCOUNTS',
    removedEnv: 'FLYBALL_TEAM_SERVICE_ACCOUNTS',
    parser: string('DIR'),
    doc: `Accept tokens of the Kubernetes service accounts in --namespace. A token must have the audience ${SERVICE_ACCOUNT_AUDIENCE}. DIR contains the files token and ca.crt, which the gateway uses to call the API server.`,
  },
  clientCa: {
    flag: '--client-ca',
    env: 'FLYBALL_GATEWAY_CLIENT_CA',
    removedEnv: 'FLYBALL_TEAM_CLIENT_CA',
    parser: string('FILE'),
    doc: 'PEM certificates of the CAs whose client certificates --listen accepts. The common name is the user.',
  },
  revoked: {
    flag: '--revoked',
    env: 'FLYBALL_GATEWAY_REVOKED',
    removedEnv: 'FLYBALL_TEAM_REVOKED',
    parser: string('FILE'),
    doc: 'Revocation list for --listen, with one entry per line. An entry is a user name, an email address, a token, a token id, or the serial number of a certificate.',
  },
  boundAgents: {
    flag: '--bound-agents',
    env: 'FLYBALL_GATEWAY_BOUND_AGENTS',
    parser: oneOf(['reserved', 'shared']),
    default: 'reserved',
    doc: 'Who may use an agent name that was assigned with flyball token --agent. With reserved, only callers whose token was issued for that name may use it. With shared, any caller may.',
  },
  forwardHeaders: {
    flag: '--forward-headers',
    env: 'FLYBALL_GATEWAY_FORWARD_HEADERS',
    parser: globs('NAME', /^!?[\w*.-]+$/, 'x-tenant-*'),
    doc: 'Further request headers that --listen forwards to upstreams. * forwards all, including those that an ingress adds. !NAME drops a header that your ingress adds.',
  },
  shareObjects: {
    flag: '--share-objects',
    env: 'FLYBALL_GATEWAY_SHARE_OBJECTS',
    parser: boolean(),
    default: 'false',
    doc: "Let the callers of --listen use each other's files, batches, responses and MCP sessions.",
  },
  idleTimeout: {
    flag: '--idle-timeout',
    env: 'FLYBALL_GATEWAY_IDLE_TIMEOUT',
    parser: duration(1_000),
    default: '65m',
    doc: "How long --listen keeps a connection open between requests. It must exceed the load balancer's timeout for idle connections.",
  },
  drainDelay: {
    flag: '--drain-delay',
    env: 'FLYBALL_GATEWAY_DRAIN_DELAY',
    parser: duration(),
    doc:
      'How long a stopping gateway fails health checks but still accepts connections. The default is 5s, at ' +
      'most half of --grace, and 0 if no other replica is ready. The delay counts toward --grace.',
  },
  peerListen: {
    flag: '--peer-listen',
    env: 'FLYBALL_GATEWAY_PEER_LISTEN',
    removedEnv: 'FLYBALL_TEAM_PEER_LISTEN',
    parser: hostPort(),
    doc:
      "With --control, the address at which the gateway's other replicas reach this one. The default is a " +
      'free port on the host of --listen, or on the first network address if that host is *.',
  },
  peerGroup: {
    flag: '--peer-group',
    env: 'FLYBALL_GATEWAY_PEER_GROUP',
    removedEnv: 'FLYBALL_TEAM_PEER_GROUP',
    parser: string('NAME'),
    doc:
      'With --control, processes with the same namespace and NAME are replicas of one gateway. Outside ' +
      'Kubernetes, keep NAME secret. By default, replicas are matched by their keys, labels and upstreams.',
  },
} as const satisfies SettingsTable;

export const GATEWAY_CLIENT_SETTINGS = {
  token: {
    flag: '--token',
    env: 'FLYBALL_JOIN_TOKEN',
    parser: string('FILE'),
    doc: 'A file with your token for the --join gateway. Like --ca, --cert and --key, it is reloaded when it changes.',
  },
  ca: {
    flag: '--ca',
    env: 'FLYBALL_JOIN_CA',
    parser: string('FILE'),
    doc: 'PEM certificates to trust for the gateway; by default the public CAs that Node trusts.',
  },
  cert: {
    flag: '--cert',
    env: 'FLYBALL_JOIN_CERT',
    parser: string('FILE'),
    doc: 'Your PEM client certificate for the gateway, instead of --token.',
  },
  key: {
    flag: '--key',
    env: 'FLYBALL_JOIN_KEY',
    parser: string('FILE'),
    doc: 'PEM private key for --cert.',
  },
} as const satisfies SettingsTable;

export type GatewaySettings = SettingsOf<typeof GATEWAY_SETTINGS>;
export type GatewayClientSettings = SettingsOf<typeof GATEWAY_CLIENT_SETTINGS>;

/** The flag or environment variable through which the user specified each setting. */
type SettingSources = ReadonlyMap<string, string>;

/**
 * Validates the settings of a gateway. Returns an error message if other machines would be served without TLS or
 * authentication, or would be given AWS credentials. Also returns one if a setting has no effect.
 */
export function gatewayProblem(
  given: SettingSources,
  { awsSigning, plainHttp }: Pick<SidecarSettings & GatewaySettings, 'awsSigning' | 'plainHttp'>,
): string | undefined {
  if (!given.has('listen')) return withoutEffect(given, GATEWAY_SETTINGS, '--listen HOST:PORT');
  const { peerListen, peerGroup } = GATEWAY_SETTINGS;
  const unused = withoutEffect(given, { peerListen, peerGroup }, '--control URL');
  if (unused !== undefined && !given.has('control')) return unused;
  if (awsSigning === 'any')
    return "--listen cannot be combined with --aws-signing any, which would let every caller use this machine's AWS credentials; have callers use Bedrock API keys instead";
  const tlsSetting = given.get('tlsCert') ?? given.get('tlsKey') ?? given.get('clientCa');
  if (plainHttp && tlsSetting !== undefined)
    return `${given.get('plainHttp')} cannot be combined with ${tlsSetting}`;
  if (!plainHttp && !(given.has('tlsCert') && given.has('tlsKey')))
    return '--listen requires TLS: set --tls-cert FILE and --tls-key FILE, or --plain-http behind a mesh that encrypts the traffic';
  return ['tokenKeys', 'userKeys', 'serviceAccounts', 'clientCa'].some((name) => given.has(name))
    ? undefined
    : '--listen requires authentication by token or client certificate: set --token-keys, --user-keys, --service-accounts or --client-ca';
}

/**
 * Validates the settings for joining a gateway. Returns an error message if no credential is given, or if a flag
 * has no effect.
 */
export function relayProblem(given: SettingSources, isGateway: boolean): string | undefined {
  // Ignore environment variables, which may be set for other runs that do join a gateway.
  const flags = new Map([...given].filter(([, origin]) => origin.startsWith('--')));
  if (!isGateway) return withoutEffect(flags, GATEWAY_CLIENT_SETTINGS, '--join https://HOST');
  if (given.has('cert') !== given.has('key')) return '--cert and --key must be used together';
  return given.has('token') || given.has('cert')
    ? undefined
    : '--join requires credentials for the gateway: set --token FILE, or --cert FILE and --key FILE';
}

function withoutEffect(given: SettingSources, table: SettingsTable, needed: string): string | undefined {
  const origins = Object.keys(table).flatMap((name) => given.get(name) ?? []);
  return origins.length === 0 ? undefined : `${origins.join(', ')} cannot be used without ${needed}`;
}
