// Forwards pod ports to this machine with `kubectl port-forward`. This lets a user with port-forward permission read
// views that are served only inside the pod.

import { type ChildProcess, spawn } from 'node:child_process';
import { constants } from 'node:os';
import { toPrintable } from '../../lib/runtime/printable.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import type { Kubectl } from './kubectl.ts';

/**
 * The target of a port forward, and its ports. The target is a pod name, or a workload as TYPE/NAME. The namespace
 * defaults to the current context's namespace.
 */
export type ForwardTarget = {
  readonly namespace: string | undefined;
  readonly name: string;
  readonly ports: readonly number[];
};

const TIMEOUT_MS = 10_000;

const OPENED = /^Forwarding from 127\.0\.0\.1:(\d+) -> (\d+)$/gm;

/** A port-forward session. It lasts until it is closed or this process exits. */
export class PortForward {
  /** Resolves when kubectl exits. */
  readonly ended: Promise<unknown>;
  readonly #child: ChildProcess;
  /** Maps each port of the pod to its local port. */
  readonly #local: ReadonlyMap<number, number>;

  private constructor(child: ChildProcess, local: ReadonlyMap<number, number>) {
    this.ended = new Promise((resolve) => child.once('close', resolve));
    this.#child = child;
    this.#local = local;
  }

  /**
   * Starts forwarding, and resolves when all ports are open.
   *
   * @throws Problem (UNAVAILABLE) with kubectl's error message if it fails.
   */
  static async open(kubectl: Kubectl, { namespace, name, ports }: ForwardTarget): Promise<PortForward> {
    const place = namespace === undefined ? [] : ['--namespace', namespace];
    const words = ['port-forward', name, ...place, '--address', '127.0.0.1'];
    const child = spawnKilledOnExit('kubectl', [
      ...kubectl.select,
      ...words,
      ...ports.map((port) => `:${port}`),
    ]);
    const timer = setTimeout(() => child.kill(), TIMEOUT_MS);
    const opened = await untilOpen(child, ports.length);
    clearTimeout(timer);
    if (opened.kind === 'open') return new PortForward(child, opened.local);
    throw new Problem('UNAVAILABLE', `cannot reach ${name}: ${opened.complaint}`);
  }

  /** Whether kubectl is still running. It exits when the pod no longer exists. */
  get isOpen(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The local address of a port of the pod. */
  addressOf(port: number): URL {
    return new URL(`http://127.0.0.1:${this.#local.get(port)}`);
  }

  close(): void {
    this.#child.kill();
  }
}

/** Forwards the ports while `callback` runs. */
export async function withPortForward<Result>(
  kubectl: Kubectl,
  forwarding: ForwardTarget,
  callback: (forward: PortForward) => Promise<Result>,
): Promise<Result> {
  const forward = await PortForward.open(kubectl, forwarding);
  try {
    return await callback(forward);
  } finally {
    forward.close();
  }
}

type Opened =
  | { readonly kind: 'open'; readonly local: ReadonlyMap<number, number> }
  | { readonly kind: 'ended'; readonly complaint: string };

const MAX_COMPLAINT = 1_024;

function untilOpen(child: ChildProcess, count: number): Promise<Opened> {
  return new Promise((resolve) => {
    let printed = '';
    let complaint = '';
    // kubectl prints a line for each later connection too, so its output must be drained.
    child.stdout?.on('data', (chunk: Buffer) => {
      if (printed.length > MAX_COMPLAINT) return;
      printed += chunk;
      const local = new Map(
        [...printed.matchAll(OPENED)].map(([, here, there]) => [Number(there), Number(here)]),
      );
      if (local.size === count) resolve({ kind: 'open', local });
    });
    child.stderr?.on('data', (chunk: Buffer) => {
      complaint = toPrintable(complaint + chunk, MAX_COMPLAINT);
    });
    child.once('error', ({ message }) => resolve({ kind: 'ended', complaint: message }));
    child.once('close', () =>
      resolve({ kind: 'ended', complaint: complaint === '' ? 'no response' : complaint.trim() }),
    );
  });
}

const SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** The running kubectl processes. Undefined until the first one starts. */
let children: Set<ChildProcess> | undefined;

/** Spawns a child that is killed when this process exits. The signal listeners are added before the child starts. */
function spawnKilledOnExit(file: string, words: readonly string[]): ChildProcess {
  children ??= killChildrenOnExit();
  const child = spawn(file, words, { stdio: ['ignore', 'pipe', 'pipe'] });
  children.add(child);
  child.once('exit', () => children?.delete(child));
  return child;
}

function killChildrenOnExit(): Set<ChildProcess> {
  const running = new Set<ChildProcess>();
  process.on('exit', () => {
    for (const child of running) child.kill();
  });
  // Node emits no `exit` event when a signal terminates the process, so handle signals too. If the command has its own
  // signal listener, that listener is responsible for exiting.
  for (const signal of SIGNALS)
    process.on(signal, () => {
      if (process.listenerCount(signal) === 1) process.exit(128 + constants.signals[signal]);
    });
  return running;
}
