// Starts a third-party proxy with a configuration file. The program may not be installed.

import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { type PinnedProcess, removingAtStop, SUBJECT_CORE, startPinned } from '../pinned-process.ts';

/** The startup timeout. LiteLLM takes tens of seconds to start on a busy machine. */
const START_MS = 120_000;
/** The readiness polling interval. It is short, because it adds to the measured startup time. */
const POLL_MS = 2;

/** The values that a configuration file needs. `upstream` is an origin. */
export type Site = { readonly directory: string; readonly port: number; readonly upstream: string };

export type ConfiguredProxy = {
  /** Candidate paths of the program. The first that runs is used. */
  readonly programs: readonly string[];
  readonly versionFlag: string;
  /** The advice to print if no candidate runs. */
  readonly fix: string;
  readonly fileName: string;
  /** Returns additional environment variables for the proxy. */
  variables?(site: Site): Readonly<Record<string, string>>;
  words(file: string, port: number): readonly string[];
  configuration(site: Site): string;
};

type Installation = { readonly program: string; readonly version: string };

const installations = new Map<ConfiguredProxy, Installation>();

/** Finds the proxy's installation, or returns undefined if it is not installed. */
export function findInstallation(proxy: ConfiguredProxy): Installation | undefined {
  for (const program of proxy.programs) {
    if (installations.has(proxy)) break;
    const { status, stdout, stderr } = spawnSync(program, [proxy.versionFlag], { encoding: 'utf8' });
    if (status === 0)
      installations.set(proxy, { program, version: /\d+\.\d+\.\d+/.exec(stdout + stderr)?.[0] ?? '' });
  }
  return installations.get(proxy);
}

/** Prints the proxy's version, or why it is omitted. */
export function isInstalled(name: string, proxy: ConfiguredProxy): boolean {
  const version = findInstallation(proxy)?.version;
  console.log(version === undefined ? `${name} is left out: ${proxy.fix}` : `${name} ${version}`);
  return version !== undefined;
}

/**
 * Starts the proxy, and resolves when it is listening. `firstLine` is its URL.
 *
 * @throws If the proxy is not installed.
 */
export async function startConfigured(
  proxy: ConfiguredProxy,
  upstream: string,
  env: NodeJS.ProcessEnv,
): Promise<PinnedProcess> {
  const program = findInstallation(proxy)?.program;
  if (program === undefined) throw new Error(`${proxy.programs[0]} is not installed: ${proxy.fix}`);
  const directory = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  const port = await findFreePort();
  const file = join(directory, proxy.fileName);
  const site = { directory, port, upstream };
  writeFileSync(file, proxy.configuration(site));
  // Third-party proxies do not print their address as their first line, so a wrapper prints it.
  const announce = ['sh', '-c', 'echo "$0"; exec "$@"', `http://127.0.0.1:${port}`];
  const started = await startPinned(SUBJECT_CORE, [...announce, program, ...proxy.words(file, port)], {
    ...env,
    ...proxy.variables?.(site),
  });
  const deadlineMs = performance.now() + START_MS;
  while (!(await isListening(port))) {
    const hasEnded = !existsSync(`/proc/${started.pid}`);
    if (hasEnded || performance.now() > deadlineMs) throw new Error(`${program} does not listen`);
    await pause(POLL_MS);
  }
  return removingAtStop(directory, started);
}

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  const isOpen = await once(socket, 'connect').then(
    () => true,
    () => false,
  );
  socket.destroy();
  return isOpen;
}
