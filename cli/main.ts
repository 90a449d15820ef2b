// Entry point of the `flyball` command, and of `kubectl flyball` in a checkout.

import { readFileSync } from 'node:fs';
import type { Command, Program, Terminal } from './command/command.ts';
import { runProgram } from './command/run-program.ts';
import { createProcessTerminal } from './terminal/process-terminal.ts';

/**
 * The commands, in the order of the help. They are loaded lazily, so that a sidecar keeps no other command in memory.
 */
const COMMANDS = {
  run: async () => (await import('./run/run.ts')).run,
  serve: async () => (await import('./serve/serve.ts')).serve,
  token: async () => (await import('./team/token.ts')).token,
  mcp: async () => (await import('./mcp/command.ts')).mcp,
  rename: async () => (await import('./naming/rename.ts')).rename,
  control: async () => (await import('./control/control.ts')).control,
  operator: async () => (await import('./control/operator.ts')).operator,
  'etcd-member': async () => (await import('./control/etcd-member.ts')).etcdMember,
  inject: async () => (await import('./inject/inject.ts')).inject,
  init: async () => (await import('./init/command.ts')).init,
  import: async () => (await import('./import/command.ts')).importLimits,
  check: async () => (await import('./policy/check.ts')).check,
  explain: async () => (await import('./explain/explain.ts')).explain,
  doctor: async () => (await import('./doctor/laptop/command.ts')).doctor,
  top: async () => (await import('./top/top.ts')).top,
  // Several commands, which are loaded for any word that has no row of its own.
  admin: async () => (await import('./admin-commands.ts')).ADMIN_COMMANDS,
  forget: async () => (await import('./control/forget.ts')).forget,
  usage: async () => (await import('./history/usage.ts')).usage,
  budget: async () => (await import('./budgets/command.ts')).budget,
  suggest: async () => (await import('./suggest/suggest.ts')).suggest,
  simulate: async () => (await import('./simulate/command.ts')).simulate,
  prices: async () => (await import('./prices/prices.ts')).prices,
  backup: async () => (await import('./control/backup.ts')).backup,
  audit: async () => (await import('./control/audit.ts')).audit,
  completion: async (): Promise<Command> =>
    (await import('./completion/command.ts')).createCompletion(() => loadCommands(undefined)),
};

const FLYBALL: Omit<Program, 'commands'> = {
  name: 'flyball',
  purpose:
    'It runs beside an agent and allows, holds or denies every model and tool call, by policies that you write.\n' +
    '`kubectl flyball` is for people who operate it in a cluster.',
  start: 'flyball run --policies policies/ -- python agent.py',
};

/** The first argument if the program was started as kubectl-flyball. */
const KUBE = 'kube';

/**
 * In a pod, messages go to the JSON log. Injection sets the variable of a sidecar; Kubernetes sets that of an operator.
 */
async function openTerminal(command: string | undefined): Promise<Terminal> {
  const { FLYBALL_POD_STATE, KUBERNETES_SERVICE_HOST } = process.env;
  const isInPod = command === 'serve' ? FLYBALL_POD_STATE : command === 'operator' && KUBERNETES_SERVICE_HOST;
  if (!isInPod) return createProcessTerminal();
  const { openPodTerminal } = await import('./terminal/pod-terminal.ts');
  return openPodTerminal(createProcessTerminal(), command === 'serve' ? 'sidecar' : 'operator');
}

async function main(args: readonly string[]): Promise<number> {
  const host = { terminal: await openTerminal(args[0]), version: version() };
  if (args[0] !== KUBE) return runProgram({ ...FLYBALL, commands: await loadCommands(args[0]) }, args, host);
  // Loaded lazily, to save memory in a sidecar.
  const { KUBECTL_FLYBALL } = await import('./kube/commands.ts');
  return runProgram(KUBECTL_FLYBALL, args.slice(1), host);
}

/** Loads the command with this name, or all commands if there is no such command. */
async function loadCommands(word: string | undefined): Promise<readonly Command[]> {
  const all = Object.entries(COMMANDS);
  const load = async (rows: typeof all): Promise<readonly Command[]> => {
    const commands = (await Promise.all(rows.map(([, loadRow]) => loadRow()))).flat();
    return commands as unknown as readonly Command[]; // Each reads only the settings of its own table.
  };
  const row = all.find(([name]) => name === word) ?? ['admin', COMMANDS.admin];
  const commands = await load([row]);
  return commands.some(({ name }) => name === word) ? commands : load(all);
}

/** Reads the version from package.json, two folders above the bundle. */
function version(): string {
  const manifest: unknown = JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8'));
  return typeof manifest === 'object' && manifest !== null && 'version' in manifest
    ? String(manifest.version)
    : 'unknown';
}

// The exit code if the event loop drains before the command finishes. Node uses 13 for an unsettled top-level await.
process.exitCode = 13;
void main(process.argv.slice(2)).then((code) => {
  process.exitCode = code;
});
