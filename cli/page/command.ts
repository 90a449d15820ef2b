// `flyball page`: serves the web UI for a state folder, even when no run is active.

import { createClock } from '../../lib/runtime/clock.ts';
import { toProblem } from '../../lib/runtime/problem.ts';
import { createLoopbackAccess } from '../../sidecar/identity/loopback-access.ts';
import type { PageAccess } from '../../web/server/access.ts';
import { createPageServer } from '../../web/server/page-server.ts';
import { type Command, EXIT } from '../command/command.ts';
import { checkSavedFolder, SAVED_STATE, userStateFolder } from '../command/state-folder.ts';
import { untilStopped } from '../command/stop-signal.ts';
import { openBrowser } from '../serve/local-page.ts';
import { createTextLog } from '../terminal/text-log.ts';
import { openSavedSource, READ_ONLY } from './saved-source.ts';

const TABLE = { state: SAVED_STATE } as const;

const ACCESS: PageAccess = {
  proof: 'never',
  viewer: createLoopbackAccess({ kind: 'unseen' }, '').viewer,
  actor: async () => ({ status: 403, detail: READ_ONLY }),
};

export const page: Command<typeof TABLE> = {
  name: 'page',
  summary: 'open the web UI with saved usage, even after a run has ended',
  group: 'observe',
  usage: ['page [--state DIR]'],
  description:
    'Serves a read-only web UI on 127.0.0.1 until you press Ctrl-C, and opens it with the program in BROWSER, or with\n' +
    'the default browser. It shows saved spending, budgets, denied calls and stops, and does not affect running processes.\n' +
    'For live status and actions, use flyball run --open or flyball serve.',
  examples: [['flyball page', 'review the spending of earlier runs']],
  table: TABLE,
  positionals: { max: 0, hint: () => 'To watch a command while it runs: flyball run --open -- COMMAND' },
  run: async ({ settings, terminal, fail }) => {
    const folder = settings.state ?? userStateFolder(terminal.env) ?? '';
    try {
      checkSavedFolder(folder, settings.state, 'use flyball run --open, or pass --state DIR');
    } catch (error) {
      return fail(toProblem(error).message, EXIT.usage);
    }
    const clock = createClock();
    const source = openSavedSource(folder, terminal.env, clock);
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
    terminal.err(`Showing the data saved in ${folder}. Press Ctrl-C to stop.\n`);
    openBrowser(url, terminal);
    await stopped;
    await server.close(0);
    await source.close();
    return EXIT.ok;
  },
};
