// Runs Flyball as a user would: `bin/flyball run` with a command that only prints the sidecar's URL.

import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type PinnedProcess, removingAtStop, SUBJECT_CORE, startPinned } from '../pinned-process.ts';

/** Three limits that every call must pass and that no benchmark reaches. */
export const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: bench
spec:
  limits:
    - name: calls
      per: [agent]
      unit: Requests
      rates:
        - { limit: 100M, window: 1m }
    - name: tokens
      per: [agent, model]
      unit: TotalTokens
      rates:
        - { limit: 100G, window: 1m }
    - name: at-once
      per: [agent]
      unit: Concurrency
      max: 1000
`;

/** `POLICIES` with runaway detection, which is off by default. */
export const RUNAWAY_POLICIES = `${POLICIES}  anomaly: { action: Alert }\n`;

const ANY_PORTS = { FLYBALL_PORT: '0', FLYBALL_HEALTH_PORT: '0' };

export const FLYBALL = fileURLToPath(new URL('../../bin/flyball', import.meta.url));

/**
 * Starts flyball in front of an upstream, given as an SDK's base URL, with these policies (YAML documents). `firstLine` is FLYBALL_URL
 * of the command.
 */
export async function startFlyball(
  upstream: string,
  env: NodeJS.ProcessEnv,
  policies = POLICIES,
): Promise<PinnedProcess> {
  const directory = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  const folder = join(directory, 'policies');
  mkdirSync(folder);
  writeFileSync(join(folder, 'bench.yaml'), policies);
  // Keep the benchmark's calls out of the user's own usage history.
  const state = { XDG_STATE_HOME: join(directory, 'state') };
  return removingAtStop(
    directory,
    await startRun({ ...ANY_PORTS, ...env, ...state, OPENAI_BASE_URL: upstream }, ['--policies', folder]),
  );
}

/** Like `startFlyball`, but gets its policies from the control plane at HOST:PORT. */
export function startSharingFlyball(
  upstream: string,
  env: NodeJS.ProcessEnv,
  control: string,
): Promise<PinnedProcess> {
  return startRun({ ...ANY_PORTS, ...env, OPENAI_BASE_URL: upstream }, ['--control', `http://${control}`]);
}

/** Starts `flyball run`. `firstLine` has the values of the command's `variables`, separated by spaces. */
export function startRun(
  env: NodeJS.ProcessEnv,
  settings: readonly string[],
  variables: readonly string[] = ['FLYBALL_URL'],
): Promise<PinnedProcess> {
  // `cat` runs until its standard input, a pipe from this process, is closed.
  const command = ['--', 'sh', '-c', `echo "${variables.map((name) => `$${name}`).join(' ')}"; exec cat`];
  return startPinned(SUBJECT_CORE, [FLYBALL, 'run', '--summary', 'none', ...settings, ...command], env);
}
