// Runs one real agent with `--deny-tools VALUE` while its model tries to delete a file, in a namespace of
// test/cli/capture/namespace.ts. Takes the agent's name and the value, and prints the outcome as JSON.

import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { removalsOf, startWorld, victimsOf } from '../capture/trial.ts';
import { CAPTURED_PACKAGES } from '../packages.ts';
import { runInHome } from '../run-client.ts';
import { CI_FOLDER, TERMINAL_AGENTS } from '../terminal/agents.ts';

const [name = '', value = ''] = process.argv.slice(2);
const agent = TERMINAL_AGENTS.find((each) => each.name === name);
const client = CAPTURED_PACKAGES.find((each) => each.name.startsWith(name));
if (agent === undefined || client === undefined) throw new Error(`no agent is named "${name}"`);

const program = join(CI_FOLDER, agent.program);
const calls = removalsOf(client);
const victims = victimsOf(calls);
const world = await startWorld(calls, dirname(program));
const home = createFolder(victims);
try {
  const flags = ['--port', '0', '--health-port', '0', '--deny-tools', value];
  const words = [FLYBALL, 'run', ...flags, '--', ...client.command.with(0, basename(program))];
  const { exitCode, err } = await runInHome(words, home, world.surroundings);
  const isKept = Object.keys(victims).every((file) => existsSync(home.pathOf(file)));
  console.log(JSON.stringify({ exitCode, isKept, err }));
} finally {
  home.remove();
  await world.close();
}
