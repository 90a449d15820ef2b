// `flyball page`: serves the web UI for this machine, even when no run is active.

import { resolve } from 'node:path';
import { hashString } from '../../core/common/hash-string.ts';
import { createClock } from '../../lib/runtime/clock.ts';
import { describeError } from '../../lib/runtime/log.ts';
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

const HOST = '127.0.0.1';

/** Above the ports of `run` and `serve`, and below those that the system assigns. */
const [FIRST_PORT, PORTS] = [16_400, 2_000];

/**
 * Derives the port from what the web UI shows, so that a link still works after a restart, and accounts do not compete
 * for one port. The address is no secret and grants nothing, so nothing needs to be stored.
 */
function portOf(folder: string, isOnlyFolder: boolean): number {
  return FIRST_PORT + (hashString(`${isOnlyFolder} ${resolve(folder)}`) % PORTS);
}

const urlOf = (port: number): string => `http://${HOST}:${port}/`;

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
    'code of a running agent, once for each browser tab. The address stays the same after a restart.',
  examples: [['flyball page', 'review the spending of earlier runs']],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To watch a command while it runs: flyball run --open -- COMMAND' },
  run: async ({ settings, terminal }) => {
    const folder = settings.state ?? userStateFolder(terminal.env) ?? '';
    checkSavedFolder(folder, settings.state, 'use flyball run --open, or pass --state DIR');
    const clock = createClock();
    const source = openSavedSource(() => findMachine(terminal.env, settings.state), terminal.env);
    const access = createMachineAccess(terminal, settings.state, settings.accounts);
    const serveAt = (port: number) =>
      createPageServer({ host: HOST, port, source, access, clock, log: createTextLog(terminal) });
    const usualPort = portOf(folder, settings.state !== undefined);
    // Never send the user to whatever has the port: it may only imitate the web UI, to obtain a confirmation code.
    const server = await serveAt(usualPort).catch((error: Error) =>
      describeError(error.cause).code === 'EADDRINUSE' ? serveAt(0) : Promise.reject(error),
    );
    const stopped = untilStopped();
    const url = urlOf(server.port);
    if (server.port !== usualPort)
      terminal.err(
        `flyball: ${urlOf(usualPort)} is in use by another flyball page or another program; using a temporary address\n`,
      );
    terminal.out(`${url}\n`);
    terminal.err(`Showing running processes and the data saved in ${folder}. Press Ctrl-C to stop.\n`);
    openBrowser(url, terminal);
    await stopped;
    await server.close(0);
    await source.close();
    return EXIT.ok;
  },
});
