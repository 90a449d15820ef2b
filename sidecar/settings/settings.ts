// The settings of a sidecar. The parser, `--help` and docs/reference/command-line.md#settings are all generated from
// this table.

import { NAMESPACE_NAME_LABEL } from '../../core/policy/value/selector.ts';
import { CALL_SETTINGS } from '../../lib/agent-env/call-settings.ts';
import { RELAY_FOLDER } from '../../lib/agent-env/fence.ts';
import { CALL_PORT, HEALTH_PORT } from '../../lib/agent-env/ports.ts';
import { NOTICE_SETTINGS } from '../../lib/notices/notice-settings.ts';
import { PRICE_SETTINGS } from '../../lib/prices/price-settings.ts';
import { name, names, pairs, upstreams } from '../../lib/runtime/name-parsers.ts';
import { OTLP_SETTINGS } from '../../lib/runtime/otlp/otlp-settings.ts';
import {
  boolean,
  count,
  longText,
  oneOf,
  paths,
  port,
  type SettingParser,
  secret,
  string,
  url,
  urls,
} from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf, SettingsTable } from '../../lib/runtime/settings.ts';
import { webhookKeys } from '../../lib/runtime/webhook-keys.ts';
import { createHeaderRoles } from '../identity/header-roles.ts';
import { requiredClaims } from '../identity/required-claims.ts';
import { UNPRICED_MODELS } from '../protocol/meter/prices.ts';
import { OTHER_SERVICE, PROVIDERS } from '../protocol/providers.ts';
import { controlUrls } from './control-addresses.ts';

/** The address of a sidecar that uses the default port. */
export const DEFAULT_ORIGIN = `http://127.0.0.1:${CALL_PORT}`;

/** Parses the labels of a namespace. The namespace name label is rejected, because `--namespace` sets it. */
function namespaceLabels(): SettingParser<ReadonlyMap<string, string>> {
  const inner = pairs('KEY=VALUE', 'team=payments');
  return {
    ...inner,
    parse: (text) => {
      const parsed = inner.parse(text);
      return parsed.kind === 'valid' && parsed.value.has(NAMESPACE_NAME_LABEL)
        ? {
            kind: 'invalid',
            problem: `must not set ${NAMESPACE_NAME_LABEL}, which is derived from --namespace`,
          }
        : parsed;
    },
  };
}

const knownRoleOf = createHeaderRoles([...PROVIDERS, OTHER_SERVICE]);

/** Parses a header name into lower case. Headers that already have a meaning are rejected. */
function headerName(): SettingParser<string> {
  return {
    form: 'HEADER',
    hint: 'a header name of letters, digits and dashes, such as x-user-token',
    secret: false,
    parse: (text) => {
      const header = text.toLowerCase();
      if (!/^[a-z0-9-]{1,64}$/.test(header))
        return { kind: 'invalid', problem: 'must be a header name of letters, digits and dashes' };
      if (knownRoleOf(header) !== undefined)
        return { kind: 'invalid', problem: 'is a reserved header; choose a custom header name' };
      return { kind: 'valid', value: header };
    },
  };
}

/** All sidecar settings, for both standalone and connected sidecars. */
export const SIDECAR_SETTINGS = {
  policies: {
    flag: '--policies',
    env: 'FLYBALL_POLICIES',
    parser: paths(),
    doc: 'A policy file, or a folder of .yaml, .yml and .json files. The flag may be repeated. Changes apply without a restart.',
  },
  control: {
    flag: '--control',
    env: 'FLYBALL_CONTROL',
    parser: controlUrls(),
    doc: 'The addresses of the control plane (flyball control), instead of --policies. It supplies the policies, and all sidecars connected to it share limits.',
  },
  controlCa: {
    flag: '--control-ca',
    env: 'FLYBALL_CONTROL_CA',
    parser: string('FILE'),
    doc: "PEM certificates to trust for control replicas; by default the system's CAs.",
  },
  controlCert: {
    flag: '--control-cert',
    env: 'FLYBALL_CONTROL_CERT',
    parser: string('FILE'),
    doc: 'PEM certificate that identifies this sidecar to control replicas. Like the other --control-* files, it is reloaded for each connection.',
  },
  controlKey: {
    flag: '--control-key',
    env: 'FLYBALL_CONTROL_KEY',
    parser: string('FILE'),
    doc: 'PEM private key for --control-cert.',
  },
  controlToken: {
    flag: '--control-token',
    env: 'FLYBALL_CONTROL_TOKEN',
    parser: string('FILE'),
    doc: 'A file with a token that authenticates this sidecar to control replicas, instead of a certificate.',
  },
  pod: {
    flag: '--pod',
    env: 'FLYBALL_POD',
    parser: string('NAME'),
    doc: 'A unique name for this sidecar, which must stay the same across restarts. The default is the host name and port. If the --control-cert certificate names a sidecar, you can omit this flag.',
  },
  namespace: {
    flag: '--namespace',
    env: 'FLYBALL_NAMESPACE',
    parser: name(),
    default: 'default',
    doc: 'The tenant that calls belong to.',
  },
  namespaceLabels: {
    flag: '--namespace-label',
    env: 'FLYBALL_NAMESPACE_LABELS',
    parser: namespaceLabels(),
    doc: `Namespace labels in addition to ${NAMESPACE_NAME_LABEL}, for the namespaceSelector of cluster policies.`,
  },
  agent: {
    flag: '--agent',
    env: 'FLYBALL_AGENT',
    parser: name(),
    doc: 'The agent name for calls, unless the URL of a call specifies another. By default, flyball run names the agent after the command or its script, and flyball serve uses the name "unknown".',
  },
  agentAlias: {
    env: 'FLYBALL_AGENT_ALIAS',
    parser: name(),
    doc: 'A second name for the agent of flyball serve. A stop or a policy can refer to the agent by either name. In a pod, Flyball sets this variable to the full name of the workload.',
  },
  agents: {
    flag: '--agents',
    env: 'FLYBALL_AGENTS',
    parser: names(),
    doc:
      'With flyball run, list the other agents that your command starts, to count each separately. With ' +
      'flyball serve, only the listed agents may make calls; by default, any agent may.',
  },
  user: {
    flag: '--user',
    env: 'FLYBALL_USER',
    parser: string('USER'),
    doc:
      'The user for calls that do not specify one, or with --user-keys, for all calls without a token. Treated ' +
      'as verified. With --user none, calls without a token are denied.',
  },
  userKeys: {
    flag: '--user-keys',
    env: 'FLYBALL_USER_KEYS',
    parser: string('FILE|URL'),
    doc:
      'Public keys that verify user tokens (JWT), as a JSON Web Key Set or in PEM. PEM may contain keys ' +
      'or one certificate. A file is reloaded when it changes. An https URL is fetched every five minutes, and ' +
      'requires --user-audience.',
  },
  userTokenHeader: {
    flag: '--user-token-header',
    env: 'FLYBALL_USER_TOKEN_HEADER',
    parser: headerName(),
    default: 'flyball-user-token',
    doc: 'Header that carries the user token of a call; it is not forwarded.',
  },
  userClaim: {
    flag: '--user-claim',
    env: 'FLYBALL_USER_CLAIM',
    parser: string('CLAIM'),
    default: 'sub',
    doc: 'User token claim that identifies the user.',
  },
  userIssuer: {
    flag: '--user-issuer',
    env: 'FLYBALL_USER_ISSUER',
    parser: string('ISSUER'),
    doc: 'Issuer (iss) that user tokens must have; by default any issuer whose key is in --user-keys.',
  },
  userAudience: {
    flag: '--user-audience',
    env: 'FLYBALL_USER_AUDIENCE',
    parser: string('AUDIENCE'),
    doc: 'Audience (aud) that user tokens must have. If a token has no aud, as with Cognito, its client_id must match instead. Without this flag, tokens that name an audience are rejected.',
  },
  userRequiredClaims: {
    flag: '--user-required-claim',
    env: 'FLYBALL_USER_REQUIRED_CLAIMS',
    parser: requiredClaims(),
    doc:
      'A user token must have all of these claims, such as hd=example.com. To allow several values for a ' +
      'claim, repeat the claim. If the claim in a token is a list, one member must match. If GLOB ' +
      'contains commas, use double quotes: groups="cn=agents,dc=example".',
  },
  labels: {
    flag: '--label',
    env: 'FLYBALL_LABELS',
    parser: pairs('KEY=VALUE', 'app=code-review'),
    doc: 'Labels of the agent, for policy selectors.',
  },
  upstreams: {
    flag: '--upstream',
    env: 'FLYBALL_UPSTREAMS',
    parser: upstreams(),
    doc: 'Adds an upstream, which agents call at /upstream/NAME/ on the sidecar. If NAME is openai, anthropic or gemini, the URL replaces the default address of that provider. For a model server, put its type of API before the URL, as in fast=vllm+http://gpu:8000/v1.',
  },
  forwardProxy: {
    flag: '--forward-proxy',
    env: 'FLYBALL_FORWARD_PROXY',
    parser: boolean(),
    default: 'false',
    doc: "Act as the agent's HTTP_PROXY and HTTPS_PROXY, to govern its calls to any host. See docs/guides/restrict-hosts.md.",
  },
  containers: {
    env: 'FLYBALL_CONTAINERS',
    parser: count(0, 1_000),
    default: '0',
    doc: 'Set by injection: the number of containers whose settings are passed to the sidecar. The base URLs and proxies of each container are in numbered variables, such as FLYBALL_1_OPENAI_BASE_URL.',
  },
  providerKeys: {
    env: 'FLYBALL_PROVIDER_KEYS',
    parser: pairs('NAME=FILE', 'openai=/var/run/flyball-keys/llm-keys/OPENAI_API_KEY'),
    doc: 'The file with the key of each provider or upstream, which the sidecar adds to its calls. To send a key in another header or as a Basic password, write NAME:HEADER=FILE or NAME:basic:USER=FILE. Set by injection in a pod. See docs/guides/hide-api-keys.md.',
  },
  podCas: {
    env: 'FLYBALL_POD_CAS',
    parser: longText('PATH:...', 'files and folders, separated by colons'),
    doc: 'Set by injection: files and folders of PEM certificates to trust for upstreams. Reloaded when they change.',
  },
  state: {
    flag: '--state',
    env: 'FLYBALL_STATE',
    parser: string('DIR'),
    doc:
      'The folder in which all state is saved, instead of $XDG_STATE_HOME/flyball or ~/.local/state/flyball. It must be ' +
      'on a local disk. Processes that name the same folder share the limits that have the same names. With --control, ' +
      'it lets one sidecar start while the control plane is down. With --state none, nothing is saved, not even the ' +
      'automatic stop of a looping session, but flyball stop still works.',
  },
  podState: {
    env: 'FLYBALL_POD_STATE',
    parser: string('DIR'),
    doc: 'Set by injection: the --state of a sidecar in a pod.',
  },
  relay: {
    env: 'FLYBALL_RELAY',
    parser: url('https://flyball-relay.agents.svc:15586'),
    doc: 'Set by injection in a fenced namespace: the relay through which the sidecar reaches every host outside its pod. See docs/kubernetes/fence.md.',
  },
  relayFiles: {
    env: 'FLYBALL_RELAY_FILES',
    parser: string('DIR'),
    default: RELAY_FOLDER,
    doc: "In a fenced namespace: the folder with the sidecar's `token` for the relay, and the relay's `ca.crt`.",
  },
  podCapture: {
    env: 'FLYBALL_POD_CAPTURE',
    parser: oneOf(['auto', 'hooks', 'all'] as const),
    doc: "Set by injection: how a pod's sidecar intercepts the calls of programs that ignore variables such as OPENAI_BASE_URL. See docs/guides/agents-and-providers.md#capture-in-a-pod.",
  },
  taskWebhooks: {
    flag: '--task-webhook',
    env: 'FLYBALL_TASK_WEBHOOKS',
    // Always secret, because a nested run that inherited these URLs without their keys would not start.
    parser: { ...urls('https://agent.example.com/hooks/tasks'), secret: true },
    doc:
      'The URLs at which clients may ask to be notified when a long tool call ends. See ' +
      'docs/reference/api.md#task-webhook.',
  },
  taskWebhookKeys: {
    env: 'FLYBALL_TASK_WEBHOOK_KEYS',
    parser: secret(webhookKeys()),
    doc: 'The keys for signing task webhooks.',
  },
  ...NOTICE_SETTINGS,
  prices: {
    flag: '--prices',
    env: 'FLYBALL_PRICES',
    parser: string('FILE'),
    doc: 'A JSON price table that replaces or extends the built-in prices. See docs/reference/files.md#price-table. `flyball prices` prints the table in use.',
  },
  ...PRICE_SETTINGS,
  unpricedModels: {
    flag: '--unpriced-models',
    env: 'FLYBALL_UNPRICED_MODELS',
    parser: oneOf(UNPRICED_MODELS),
    default: 'newest',
    doc: 'How limits in dollars treat a model that is not in the price table. newest: use the price of the newest model in its family. family: use the highest price in its family. deny: deny its calls.',
  },
  port: {
    flag: '--port',
    env: 'FLYBALL_PORT',
    parser: port(),
    default: String(CALL_PORT),
    doc: 'Port for calls, on 127.0.0.1; 0 = any. If the default port is in use, run picks a free one.',
  },
  healthPort: {
    flag: '--health-port',
    env: 'FLYBALL_HEALTH_PORT',
    parser: port(),
    default: String(HEALTH_PORT),
    doc: 'Port for /healthz, /readyz and /metrics; 0 = any. If the default port is in use, run picks a free one.',
  },
  healthHost: {
    flag: '--health-host',
    env: 'FLYBALL_HEALTH_HOST',
    parser: oneOf(['127.0.0.1', '*']),
    default: '127.0.0.1',
    doc: 'The address of the health port: 127.0.0.1 for this machine only, or * for all addresses, which kubelet and Prometheus need.',
  },
  grpcPort: {
    flag: '--grpc-port',
    env: 'FLYBALL_GRPC_PORT',
    parser: port(),
    doc: 'Serve the gRPC API on this port of 127.0.0.1 (usually 15581; 0 = any). The API is off unless this or --grpc-socket is set.',
  },
  grpcSocket: {
    flag: '--grpc-socket',
    env: 'FLYBALL_GRPC_SOCKET',
    parser: string('PATH'),
    doc: 'Serve the gRPC API on a Unix socket that only this user may open.',
  },
  decisionLog: {
    flag: '--decision-log',
    env: 'FLYBALL_DECISION_LOG',
    parser: string('FILE'),
    doc: 'Append every decision as a JSON line to this file; `flyball explain --from` reads it.',
  },
  ...OTLP_SETTINGS,
  ...CALL_SETTINGS,
  upstreamCa: {
    flag: '--upstream-ca',
    env: 'FLYBALL_UPSTREAM_CA',
    parser: string('FILE'),
    doc: "PEM certificates to trust for upstreams, and for Flyball's own requests for user keys, prices, webhooks, notices and telemetry.",
  },
} as const satisfies SettingsTable;

export type SidecarSettings = SettingsOf<typeof SIDECAR_SETTINGS>;
