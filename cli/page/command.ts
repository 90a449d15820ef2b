// `flyball page`: serves the web UI for this machine, even when no run is active.

import { createClock } from '../../lib/runtime/clock.ts';
import { createPageServer } from '../../web/server/page-server.ts';
import { ACCOUNTS } from '../command/accounts.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkSavedFolder, SAVED_STATE, userStateFolder } from '../command/state-folder.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { openBrowser } from '../local-sidecar/local-page.ts';
import { findMachine } from '../machine/machine.ts';
import { createTextLog } from '../terminal/text-log.ts';
import { createMachineAccess } from './machine-access.ts';
import { openSavedSource } from './saved-source.ts';

const TABLE = {
  state: SAVED_STATE,
  accounts: { ...ACCOUNTS, doc: 'The accounts that may open the web UI, besides your own and root.' },
} as const;

export const page: Command<typeof TABLE> = reportingProblems({
  name: 'page',
  summary: 'open the web UI for all your runs, active or ended',
  group: 'observe',
  usage: ['page [--state DIR] [--accounts UID,...]'],
  description:
    'Serves a web UI on 127.0.0.1 until you press Ctrl-C, and opens it with the program in BROWSER, or with the default\n' +
    'browser. It shows spending, limits and blocked agents. To approve, top up or stop there, enter the confirmation\n' +
    'code of a running agent, once for each browser tab.',
  examples: [['flyball page', 'review the spending of earlier runs']],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To watch a command while it runs: flyball run --open -- COMMAND' },
  run: async ({ settings, terminal }) => {
    const folder = settings.state ?? userStateFolder(terminal.env) ?? '';
    checkSavedFolder(folder, settings.state, 'use flyball run --open, or pass --state DIR');
    const clock = createClock();
    const source = openSavedSource(() => findMachine(terminal.env, settings.state), terminal.env);
    // Use any free port, to leave the default port available for a later run or serve.
    const address = { host: '127.0.0.1', port: 0 };
    const server = await createPageServer({
      ...address,
      source,
      access: createMachineAccess(terminal, settings.state, settings.accounts),
      clock,
      log: createTextLog(terminal),
    });
    const stopped = untilStopped();
    const url = `http://${address.host}:${server.port}/`;
    terminal.out(`${url}\n`);
    terminal.err(`Showing running processes and the data saved in ${folder}. Press Ctrl-C to stop.\n`);
    openBrowser(url, terminal);
    await stopped;
    await server.close(0);
    await source.close();
    return EXIT.ok;
  },
});
