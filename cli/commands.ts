// The commands of `flyball`.

import type { Command } from './command/command.ts';

/** The commands, in help order. They are loaded lazily, so that a sidecar keeps no other command in memory. */
const COMMANDS = {
  'always-on': async () => (await import('./always-on-setup/command.ts')).alwaysOn,
  run: async () => (await import('./run/run.ts')).run,
  mcp: async () => (await import('./mcp/command.ts')).mcp,
  usage: async () => (await import('./history/usage.ts')).usage,
  page: async () => (await import('./page/command.ts')).page,
  top: async () => (await import('./top/top.ts')).top,
  explain: async () => (await import('./explain/explain.ts')).explain,
  doctor: async () => (await import('./doctor/laptop/command.ts')).doctor,
  // The admin commands. They are loaded for any command name that has no entry in this table.
  admin: async () => (await import('./admin-commands.ts')).ADMIN_COMMANDS,
  budget: async () => (await import('./budgets/command.ts')).budget,
  init: async () => (await import('./init/command.ts')).init,
  check: async () => (await import('./policy/check.ts')).check,
  import: async () => (await import('./import/command.ts')).importLimits,
  suggest: async () => (await import('./suggest/suggest.ts')).suggest,
  simulate: async () => (await import('./simulate/command.ts')).simulate,
  prices: async () => (await import('./prices/prices.ts')).prices,
  serve: async () => (await import('./serve/serve.ts')).serve,
  token: async () => (await import('./gateway/token.ts')).token,
  tokens: async () => (await import('./gateway/tokens.ts')).tokens,
  revoke: async () => (await import('./gateway/revoke.ts')).revoke,
  inject: async () => (await import('./inject/inject.ts')).inject,
  control: async () => (await import('./control/control.ts')).control,
  audit: async () => (await import('./control/audit.ts')).audit,
  backup: async () => (await import('./control/backup.ts')).backup,
  forget: async () => (await import('./control/forget.ts')).forget,
  operator: async () => (await import('./control/operator.ts')).operator,
  'etcd-member': async () => (await import('./control/etcd-member.ts')).etcdMember,
  relay: async () => (await import('./serve/relay.ts')).relay,
  'accept-loss': async () => (await import('./accept-loss/command.ts')).acceptLossCommand,
  rename: async () => (await import('./naming/rename.ts')).rename,
  completion: async (): Promise<Command> =>
    (await import('./completion/command.ts')).createCompletion(() => loadCommands(undefined)),
};

/** Loads the command with this name, or all commands if there is no such command. */
export async function loadCommands(word: string | undefined): Promise<readonly Command[]> {
  const all = Object.entries(COMMANDS);
  const load = async (rows: typeof all): Promise<readonly Command[]> => {
    const commands = (await Promise.all(rows.map(([, loadRow]) => loadRow()))).flat();
    // The cast is safe: each command reads only the settings in its own table.
    return commands as unknown as readonly Command[];
  };
  const row = all.find(([name]) => name === word) ?? ['admin', COMMANDS.admin];
  const commands = await load([row]);
  return commands.some(({ name }) => name === word) ? commands : load(all);
}
