// The sidecar settings that a pod may also choose for itself. None of them lets a call bypass a limit.

import { bytes, duration, oneOf } from '../runtime/setting-parsers.ts';
import type { SettingsTable } from '../runtime/settings.ts';

/** What happens to a call whose output cap does not fit a strict limit: the cap is lowered, or the call is denied. */
const STRICT_CAPS = ['lower', 'keep'] as const;
export type StrictCaps = (typeof STRICT_CAPS)[number];

export const CALL_SETTINGS = {
  strictCaps: {
    flag: '--strict-caps',
    env: 'FLYBALL_STRICT_CAPS',
    parser: oneOf(STRICT_CAPS),
    default: 'lower',
    doc: 'What happens under `reserve: Strict` to a model call whose cap on output tokens does not fit: the cap is lowered to what is free (lower), or the call is denied (keep).',
  },
  awsSigning: {
    flag: '--aws-signing',
    env: 'FLYBALL_AWS_SIGNING',
    parser: oneOf(['verified', 'any']),
    default: 'verified',
    doc: 'Which signed calls to Bedrock the sidecar signs again: those signed with keys that it has too (verified), or all of them, with its own credentials (any). An unsigned call is never signed.',
  },
  websockets: {
    flag: '--websockets',
    env: 'FLYBALL_WEBSOCKETS',
    parser: oneOf(['on', 'off']),
    default: 'on',
    doc: 'Whether the WebSockets of providers are served. With off, each is answered with 426, after which Codex goes on over HTTP.',
  },
  maxBody: {
    flag: '--max-body',
    env: 'FLYBALL_MAX_BODY',
    parser: bytes(1_024, 2 ** 30),
    default: '32MiB',
    doc: 'Largest body of a model call under a limit that counts tokens or dollars; without such a limit, any size passes. Without a memory limit, all bodies together may take eight times as much memory, or 512 MiB if that is more.',
  },
  upstreamTimeout: {
    flag: '--upstream-timeout',
    env: 'FLYBALL_UPSTREAM_TIMEOUT',
    parser: duration(1),
    doc: 'Longest wait for the headers of a response; by default the timeout that the client announces, and at least 20 minutes.',
  },
  streamTimeout: {
    flag: '--stream-timeout',
    env: 'FLYBALL_STREAM_TIMEOUT',
    parser: duration(1),
    doc: 'Longest pause within a response; by default the timeout that the client announces, and at least 20 minutes.',
  },
  connectTimeout: {
    flag: '--connect-timeout',
    env: 'FLYBALL_CONNECT_TIMEOUT',
    parser: duration(1),
    default: '10s',
    doc: 'Longest wait for a connection to an upstream.',
  },
  requestTimeout: {
    flag: '--request-timeout',
    env: 'FLYBALL_REQUEST_TIMEOUT',
    parser: duration(1_000),
    default: '2m',
    doc: 'Longest time for a whole request to arrive.',
  },
  headersTimeout: {
    flag: '--headers-timeout',
    env: 'FLYBALL_HEADERS_TIMEOUT',
    parser: duration(1_000),
    default: '5s',
    doc: 'Longest time for the headers of a request to arrive.',
  },
  grace: {
    flag: '--grace',
    env: 'FLYBALL_GRACE',
    parser: duration(),
    default: '10s',
    doc: 'Time for open calls to end when the sidecar stops.',
  },
} as const satisfies SettingsTable;

/** The path that sends the decision log to the sidecar's standard output, which `kubectl logs` shows. */
export const STANDARD_OUTPUT = '/dev/stdout';
