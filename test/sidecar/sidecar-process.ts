// Runs a sidecar in a separate process, so that its CPU time and memory can be measured.

import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { createFolder } from '../folder.ts';
import type { Crash } from './state/crash-points.ts';

/** The process's resource usage so far. */
export type ProcessUse = {
  /** User and system time in microseconds. */
  readonly cpuMicros: number;
  /** The JavaScript heap after a collection, in bytes. */
  readonly heapBytes: number;
  /** Resident memory after garbage collection, and its peak, in bytes. */
  readonly residentBytes: number;
  readonly peakResidentBytes: number;
};

export type SidecarProcess = {
  readonly pid: number;
  readonly port: number;
  readonly url: string;
  readonly openaiBaseUrl: string;
  /** The metrics as text, and the response of `/readyz`. */
  metrics(): Promise<string>;
  readiness(): Promise<string>;
  /** Runs garbage collection, then measures resource usage. */
  measure(): Promise<ProcessUse>;
  /** Shuts the process down gracefully, like SIGTERM. Resolves to its exit code. */
  close(): Promise<number | null>;
  /** Sends SIGTERM. */
  terminate(): void;
  /** Sends SIGKILL. */
  kill(): void;
  readonly exited: Promise<number | null>;
};

/** The process's configuration, passed as JSON in its first argument. */
export type ProcessPlan = {
  readonly policyFile: string;
  readonly upstreams: Readonly<Record<string, string>>;
  readonly settings: Partial<SidecarSettings>;
  /** The point at which the process kills itself, if any. */
  readonly crash: Crash | undefined;
};

/** The messages from and to the process. */
export type FromProcess =
  | { readonly kind: 'listening'; readonly port: number; readonly healthPort: number }
  | { readonly kind: 'use'; readonly use: ProcessUse };
type ToProcess = { readonly kind: 'measure' };

/** The Node flags of bin/flyball, plus manual garbage collection. */
const NODE_FLAGS = ['--max-semi-space-size=8', '--no-concurrent-recompilation', '--expose-gc'];

/** Faults to inject into the process. */
export type Trouble = {
  /** The point at which the process kills itself. */
  readonly crash?: Crash;
  /** Mounts a small file system at this path, visible only to the process. */
  readonly disk?: { readonly path: string; readonly bytes: number };
};

/** Starts Node in a private mount namespace, which disappears when it exits. */
function onSmallDisk({ path, bytes }: NonNullable<Trouble['disk']>): {
  execPath: string;
  execArgv: string[];
} {
  const namespaces = process.getuid?.() === 0 ? ['--mount'] : ['--user', '--map-root-user', '--mount'];
  const script = `mount -t tmpfs -o size=${bytes} none '${path}' && exec "$0" "$@"`;
  return {
    execPath: 'unshare',
    execArgv: [...namespaces, 'sh', '-c', script, process.execPath, ...NODE_FLAGS],
  };
}

/** Starts a sidecar process with these policies; `upstreams` replace the built-in ones by name. */
export async function startSidecarProcess(
  policies: string,
  upstreams: Readonly<Record<string, string>>,
  settings: Partial<SidecarSettings> = {},
  { crash, disk }: Trouble = {},
): Promise<SidecarProcess> {
  const folder = createFolder({ 'policies.yaml': policies });
  const plan: ProcessPlan = { policyFile: folder.pathOf('policies.yaml'), upstreams, settings, crash };
  const child = fork(new URL('./sidecar-process-main.ts', import.meta.url), [JSON.stringify(plan)], {
    ...(disk === undefined ? { execArgv: NODE_FLAGS } : onSmallDisk(disk)),
    stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
  });
  const exited = once(child, 'exit').then(([code]) => {
    folder.remove();
    return code as number | null; // The documented type of the exit code.
  });
  const { port, healthPort } = await heard(child, 'listening');
  return {
    pid: child.pid ?? 0,
    port,
    url: `http://127.0.0.1:${port}`,
    openaiBaseUrl: `http://127.0.0.1:${port}/openai/v1`,
    metrics: async () => (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text(),
    readiness: async () => (await fetch(`http://127.0.0.1:${healthPort}/readyz`)).text(),
    measure: async () => {
      const use = heard(child, 'use');
      child.send({ kind: 'measure' } satisfies ToProcess);
      return (await use).use;
    },
    terminate: () => child.kill('SIGTERM'),
    kill: () => child.kill('SIGKILL'),
    close: () => {
      child.kill('SIGTERM');
      return exited;
    },
    exited,
  };
}

function heard<Kind extends FromProcess['kind']>(
  child: ChildProcess,
  kind: Kind,
): Promise<Extract<FromProcess, { kind: Kind }>> {
  return new Promise((resolve, reject) => {
    const onMessage = (message: unknown): void => {
      const said = message as FromProcess; // Sent by the child process.
      if (said.kind !== kind) return;
      child.off('message', onMessage).off('exit', onExit);
      resolve(said as Extract<FromProcess, { kind: Kind }>);
    };
    const onExit = (code: number | null): void =>
      reject(new Error(`the sidecar's process ended with ${code}`));
    child.on('message', onMessage).on('exit', onExit);
  });
}
