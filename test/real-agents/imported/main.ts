// Runs one real agent under the policy that `flyball import` writes, in a namespace of test/cli/capture/namespace.ts.
// Takes the agent's name, its program and the configuration's text, and prints the outcome as JSON.

import { basename, dirname } from 'node:path';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { startWorld } from '../capture/trial.ts';
import { CAPTURED_PACKAGES } from '../packages.ts';
import { runClient, runInHome } from '../run-client.ts';

const [name = '', program = '', config = ''] = process.argv.slice(2);
const client = CAPTURED_PACKAGES.find((each) => each.name.startsWith(name));
if (client === undefined) throw new Error(`no agent is named "${name}"`);

const { surroundings, close } = await startWorld([], dirname(program));
const home = createFolder({ 'config.yaml': config });
try {
  const { out } = await runInHome([FLYBALL, 'import', 'config.yaml'], home, surroundings);
  home.write('policy.yaml', out);
  const command = client.command.with(0, basename(program));
  const { exitCode, usage, err } = await runClient(command, home, surroundings);
  console.log(JSON.stringify({ exitCode, usage, err }));
} finally {
  home.remove();
  await close();
}
