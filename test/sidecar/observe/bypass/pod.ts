// Processes of several users in one network namespace, as in a pod.

import { execFileSync, fork } from 'node:child_process';
import { once } from 'node:events';
import type { Machine } from '../../../faults/network.ts';
import type { Acts } from './process/main.ts';

export type PodProcess = {
  /** Runs an action in the process. Calls must not overlap. */
  do<Act extends keyof Acts>(act: Act, ...args: Parameters<Acts[Act]>): Promise<unknown>;
  kill(): Promise<void>;
};

/** Starts a process on the machine, as this user. */
export async function startProcess(
  { command }: Machine,
  uid: number,
  role: 'sidecar' | 'other' = 'other',
): Promise<PodProcess> {
  const [execPath = '', ...words] = command;
  const main = new URL('./process/main.ts', import.meta.url);
  const child = fork(main, [String(uid), role], { execPath, execArgv: [...words, process.execPath] });
  const exited = once(child, 'exit');
  const answer = async (): Promise<unknown> => {
    const [message] = await Promise.race([once(child, 'message'), exited.then(() => [undefined])]);
    if (message === undefined) throw new Error(`the process of the user ${uid} has ended: see its output`);
    return message.result;
  };
  await answer();
  return {
    do: (...message) => {
      child.send(message);
      return answer();
    },
    kill: async () => {
      child.kill('SIGKILL');
      await exited;
    },
  };
}

/** Runs a command on the machine, and returns what it prints. */
export function runOn({ command: [program = '', ...words] }: Machine, ...command: readonly string[]): string {
  return execFileSync(program, [...words, ...command], { encoding: 'utf8' });
}

/**
 * Redirects outbound traffic for this port to the proxy, except the proxy's own, as a service mesh does. Needs `nft`.
 */
export function redirect(machine: Machine, port: number, proxy: { uid: number; port: number }): void {
  const rule = `meta skuid != ${proxy.uid} tcp dport ${port} redirect to :${proxy.port}`;
  runOn(machine, 'nft', `table ip mesh { chain leaving { type nat hook output priority -100; ${rule}; }; }`);
}
