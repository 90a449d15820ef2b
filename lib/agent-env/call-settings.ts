// The sidecar settings that a pod may also choose for itself. None of them lets a call bypass a limit.

import { globs } from '../runtime/name-parsers.ts';
import { bytes, duration, oneOf } from '../runtime/setting-parsers.ts';
import type { SettingsTable } from '../runtime/settings.ts';

/** What to do when a call's output cap exceeds what a strict limit allows: lower the cap, or deny the call. */
const STRICT_CAPS = ['lower', 'keep'] as const;
export type StrictCaps = (typeof STRICT_CAPS)[number];

/** Whether long denials have the status at which a client stops, or 429 as in version 0.4. */
const LONG_DENIALS = ['stop', 'retry'] as const;
export type LongDenials = (typeof LONG_DENIALS)[number];

export const CALL_SETTINGS = {
  strictCaps: {
    flag: '--strict-caps',
    env: 'FLYBALL_STRICT_CAPS',
    parser: oneOf(STRICT_CAPS),
    default: 'lower',
    doc: 'What to do if a call asks for more output tokens than a limit with `reserve: Strict` has left. lower: reduce its maximum output tokens to fit. keep: deny the call.',
  },
  awsSigning: {
    flag: '--aws-signing',
    env: 'FLYBALL_AWS_SIGNING',
    parser: oneOf(['verified', 'any']),
    default: 'verified',
    doc: 'The sidecar must sign a Bedrock call again after changing it. verified: sign only if the agent used the same AWS keys as the sidecar. any: sign even if the keys differ. Unsigned calls stay unsigned.',
  },
  keyRoutes: {
    flag: '--key-routes',
    env: 'FLYBALL_GATEWAY_KEY_ROUTES',
    parser: globs('PATH', /^[/*][\x21-\x7e]*$/, '/v1/fine_tuning/*'),
    doc:
      'Further API paths on which callers may use the provider keys that a sidecar or a gateway holds; `*` allows all. ' +
      "A gateway's callers share those keys, so they can access each other's data under these paths.",
  },
  websockets: {
    flag: '--websockets',
    env: 'FLYBALL_WEBSOCKETS',
    parser: oneOf(['on', 'off']),
    default: 'on',
    doc: 'Whether to serve provider WebSocket connections. With off, they are rejected with status 426, and Codex falls back to HTTP.',
  },
  longDenials: {
    flag: '--long-denials',
    env: 'FLYBALL_LONG_DENIALS',
    parser: oneOf(LONG_DENIALS),
    default: 'stop',
    doc:
      'How pi, aider and smolagents are told that a budget is spent or a wait is too long. With stop, ' +
      'these agents get status 422 or 400 and give up. With retry, they get 429 and try again later.',
  },
  maxBody: {
    flag: '--max-body',
    env: 'FLYBALL_MAX_BODY',
    parser: bytes(1_024, 2 ** 30),
    default: '32MiB',
    doc:
      'Maximum body size of a model call that a rule must read, such as a tool rule or a budget. Other calls may be of ' +
      'any size. Without a memory limit, a sidecar buffers a total of up to 512 MiB or 8 times ' +
      '--max-body, whichever is more.',
  },
  upstreamTimeout: {
    flag: '--upstream-timeout',
    env: 'FLYBALL_UPSTREAM_TIMEOUT',
    parser: duration(1),
    doc: "Maximum wait for response headers. The default is 20 minutes, or the client's declared timeout if that is longer.",
  },
  streamTimeout: {
    flag: '--stream-timeout',
    env: 'FLYBALL_STREAM_TIMEOUT',
    parser: duration(1),
    doc: "Maximum idle time within a response. The default is 20 minutes, or the client's declared timeout if that is longer.",
  },
  connectTimeout: {
    flag: '--connect-timeout',
    env: 'FLYBALL_CONNECT_TIMEOUT',
    parser: duration(1),
    default: '10s',
    doc: 'Timeout for connecting to an upstream.',
  },
  requestTimeout: {
    flag: '--request-timeout',
    env: 'FLYBALL_REQUEST_TIMEOUT',
    parser: duration(1_000),
    default: '2m',
    doc: 'Timeout for receiving a complete request.',
  },
  headersTimeout: {
    flag: '--headers-timeout',
    env: 'FLYBALL_HEADERS_TIMEOUT',
    parser: duration(1_000),
    default: '5s',
    doc: 'Timeout for receiving the headers of a request.',
  },
  grace: {
    flag: '--grace',
    env: 'FLYBALL_GRACE',
    parser: duration(),
    default: '10s',
    doc: 'Grace period for in-flight calls when the sidecar shuts down.',
  },
} as const satisfies SettingsTable;

/** The path that sends the decision log to the sidecar's standard output, which `kubectl logs` shows. */
export const STANDARD_OUTPUT = '/dev/stdout';
