// The `--capture` and `--base-urls` settings of `flyball run`. Also looks up the proxy and CA settings that capture
// needs.

import { existsSync } from 'node:fs';
import { delimiter } from 'node:path';
import { BASE_URL_MODES } from '../../lib/agent-env/base-urls.ts';
import { ROOT_VARIABLES } from '../../lib/agent-env/capture-variables.ts';
import { oneOf } from '../../lib/runtime/setting-parsers.ts';
import type { CaptureOptions } from '../../sidecar/front-ends/capture/captured.ts';

export const CAPTURE = {
  flag: '--capture',
  env: 'FLYBALL_CAPTURE',
  parser: oneOf(['off', 'hooks', 'all'] as const),
  doc: 'Govern calls to model hosts and named upstreams that ignore the base URLs: from Node and Python (hooks), also from programs that honor HTTPS_PROXY (all), or none (off). Defaults to all, or to hooks if the command cannot use the sidecar as its proxy. See docs/explanation/capture.md#capture.',
} as const;

export const BASE_URLS = {
  flag: '--base-urls',
  env: 'FLYBALL_BASE_URLS',
  parser: oneOf(BASE_URL_MODES),
  doc: "Point the base URL variables of COMMAND at the sidecar (override), or leave them unchanged and capture its calls at the providers' real addresses (keep, which requires capture). Defaults to keep for a known agent unless --capture is hooks or off, otherwise to override. See docs/explanation/capture.md#base-urls.",
} as const;

export type CaptureMode = 'off' | CaptureOptions['mode'];

/** Locations of the system root certificates on Debian, Red Hat and macOS. */
const SYSTEM_ROOTS = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/cert.pem',
];

/** The user's proxy for HTTPS; '' if there is none. */
export function proxyOf(env: NodeJS.ProcessEnv): string {
  return env.https_proxy || env.HTTPS_PROXY || env.all_proxy || env.ALL_PROXY || '';
}

/** Returns the path of the system CA bundle, or undefined if there is none. */
export function findSystemRoots(): string | undefined {
  return SYSTEM_ROOTS.find(existsSync);
}

/**
 * Returns the CA files and folders that the agent trusts. The sidecar needs them because, with capture on, it verifies
 * hosts on the agent's behalf.
 */
export function findAgentCas(env: NodeJS.ProcessEnv): readonly string[] {
  const paths = [
    findSystemRoots(),
    ...ROOT_VARIABLES.map((name) => env[name]),
    ...(env.SSL_CERT_DIR?.split(delimiter) ?? []),
  ];
  return [...new Set(paths)].filter((path) => path !== undefined).filter(existsSync);
}

/** Returns the check for old Go programs on macOS. There is none if the user chose a mode, so they fail instead. */
export function goClientCheck(
  platform: NodeJS.Platform,
  chosen: CaptureMode | undefined,
): CaptureOptions['isOldGoClient'] {
  if (platform !== 'darwin' || chosen !== undefined) return undefined;
  return async (port) => (await import('./go-clients.ts')).isOldGoClient(port);
}
