// Entry point of the `flyball` command, and of `kubectl flyball` in a checkout.

import { readFileSync } from 'node:fs';
import type { Program, Terminal } from './command/command.ts';
import { runProgram } from './command/run-program.ts';
import { loadCommands } from './commands.ts';
import { keepIgnoringSignals } from './run/process/inherited.ts';
import { createProcessTerminal } from './terminal/process-terminal.ts';

const FLYBALL: Omit<Program, 'commands'> = {
  name: 'flyball',
  purpose:
    'Flyball runs beside an agent and allows, holds or denies every model and tool call, according to your policies.\n' +
    'To operate it in a cluster, use `kubectl flyball`.',
  start: 'flyball run --budget 2 -- python agent.py',
};

/** The package root, two folders above the bundle. */
const PACKAGE_ROOT = new URL('../../', import.meta.url);

/** The first argument if the program was started as kubectl-flyball. */
const KUBE = 'kube';

/**
 * The commands that connect with gRPC. grpc-js cannot cancel a connection attempt, and one to an address that drops
 * packets would keep the process alive for two minutes.
 */
const GRPC_CLIENTS: readonly unknown[] = [
  'serve',
  'run',
  'control',
  'operator',
  'etcd-member',
  'backup',
  'audit',
];

/** How long such a command may take to exit by itself once it has finished. */
const LINGER_MS = 500;

/**
 * Opens the terminal. In a pod, messages go to the JSON log. A pod is detected from an environment variable: injection
 * sets one for a sidecar, and Kubernetes sets one for an operator.
 */
async function openTerminal(command: string | undefined): Promise<Terminal> {
  const { FLYBALL_POD_STATE, KUBERNETES_SERVICE_HOST } = process.env;
  const isInPod = command === 'serve' ? FLYBALL_POD_STATE : command === 'operator' && KUBERNETES_SERVICE_HOST;
  if (!isInPod) return createProcessTerminal(PACKAGE_ROOT);
  const { openPodTerminal } = await import('./terminal/pod-terminal.ts');
  return openPodTerminal(createProcessTerminal(PACKAGE_ROOT), command === 'serve' ? 'sidecar' : 'operator');
}

async function main(args: readonly string[]): Promise<number> {
  const host = { terminal: await openTerminal(args[0]), version: version() };
  if (args[0] !== KUBE) return runProgram({ ...FLYBALL, commands: await loadCommands(args[0]) }, args, host);
  // Loaded lazily, to save memory in a sidecar.
  const { KUBECTL_FLYBALL } = await import('./kube/commands.ts');
  return runProgram(KUBECTL_FLYBALL, args.slice(1), host);
}

function version(): string {
  const manifest: unknown = JSON.parse(readFileSync(new URL('package.json', PACKAGE_ROOT), 'utf8'));
  return typeof manifest === 'object' && manifest !== null && 'version' in manifest
    ? String(manifest.version)
    : 'unknown';
}

function exitIfFlushed(): void {
  if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
}

keepIgnoringSignals();
// The exit code if the event loop drains before the command finishes. Node uses 13 for an unsettled top-level await.
process.exitCode = 13;
void main(process.argv.slice(2)).then((code) => {
  process.exitCode = code;
  if (GRPC_CLIENTS.includes(process.argv[2])) setInterval(exitIfFlushed, LINGER_MS).unref();
});
