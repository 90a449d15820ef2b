// The setting `--capture` of `flyball run`, and what the sidecar must know for it.

import { existsSync } from 'node:fs';
import { delimiter } from 'node:path';
import { ROOT_VARIABLES } from '../../lib/agent-env/capture-variables.ts';
import { oneOf } from '../../lib/runtime/setting-parsers.ts';
import type { CaptureWish } from '../../sidecar/front-ends/capture/captured.ts';

export const CAPTURE = {
  flag: '--capture',
  env: 'FLYBALL_CAPTURE',
  parser: oneOf(['off', 'hooks', 'all'] as const),
  default: 'hooks',
  doc: 'Govern the calls to model hosts and named upstreams that ignore the base URLs: those of Node and Python (hooks), also those of programs that obey HTTPS_PROXY (all), or none (off). See docs/guides/agents-and-providers.md#capture.',
} as const;

export type CaptureMode = 'off' | CaptureWish['mode'];

/** Where Debian, Red Hat and macOS keep the system's roots. */
const SYSTEM_ROOTS = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/cert.pem',
];

/** The file of the system's roots; undefined if there is none. */
export function findSystemRoots(): string | undefined {
  return SYSTEM_ROOTS.find(existsSync);
}

/** The files and folders of the CAs that the agent trusts. A sidecar that captures verifies hosts in its place. */
export function findAgentCas(env: NodeJS.ProcessEnv): readonly string[] {
  const paths = [
    findSystemRoots(),
    ...ROOT_VARIABLES.map((name) => env[name]),
    ...(env.SSL_CERT_DIR?.split(delimiter) ?? []),
  ];
  return [...new Set(paths)].filter((path) => path !== undefined).filter(existsSync);
}
