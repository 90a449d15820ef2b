// `flyball page`: serves the web UI for this machine, even when no run is active.

import { createClock } from '../../lib/runtime/clock.ts';
import { createLoopbackAccess } from '../../sidecar/identity/loopback-access.ts';
import type { PageAccess } from '../../web/server/access.ts';
import { createPageServer } from '../../web/server/page-server.ts';
import { type Command, EXIT } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { checkSavedFolder, SAVED_STATE, userStateFolder } from '../command/state-folder.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { openBrowser } from '../local-sidecar/local-page.ts';
import { findMachine } from '../machine/machine.ts';
import { createTextLog } from '../terminal/text-log.ts';
import { openSavedSource, READ_ONLY } from './saved-source.ts';

const TABLE = { state: SAVED_STATE } as const;

const ACCESS: PageAccess = {
  proof: 'never',
  viewer: createLoopbackAccess({ kind: 'unseen' }, '').viewer,
  actor: async () => ({ status: 403, detail: READ_ONLY }),
};

export const page: Command<typeof TABLE> = reportingProblems({
  name: 'page',
  summary: 'open the web UI for all your runs, active or ended',
  group: 'observe',
  usage: ['page [--state DIR]'],
  description:
    'Serves a read-only web UI on 127.0.0.1 until you press Ctrl-C, and opens it with the program in BROWSER, or with\n' +
    'the default browser. It shows spending, limits, running agents, approval requests, denied calls and stops.\n' +
    'For a web UI with actions, use flyball run --open or flyball serve.',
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
      access: ACCESS,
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
