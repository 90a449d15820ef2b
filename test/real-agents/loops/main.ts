// Runs the real Codex under a limit of three commands, in a namespace of test/cli/capture/namespace.ts. Its model sends
// the programs that are given as arguments. Prints the file `ran`, to which their commands append.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { call } from '../../../examples/provider/script/script.ts';
import { createFolder } from '../../folder.ts';
import { startWorld } from '../capture/trial.ts';
import { CAPTURED_PACKAGES } from '../packages.ts';
import { runClient } from '../run-client.ts';
import { CI_FOLDER } from '../terminal/agents.ts';

const POLICY = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: test}
spec:
  limits:
  - {name: commands, match: {tools: [exec_command]}, unit: ToolCalls, rates: [{limit: 3, window: 1h, strict: true}]}
`;

const codex = CAPTURED_PACKAGES.find(({ name }) => name.startsWith('Codex'));
if (codex === undefined) throw new Error('no agent is named "Codex"');

const calls = process.argv.slice(2).map((program) => call('exec', program));
const world = await startWorld(calls, join(CI_FOLDER, 'node_modules/.bin'));
const home = createFolder({ 'policy.yaml': POLICY, ran: '' });
try {
  await runClient(codex.command, home, world.surroundings);
  process.stdout.write(readFileSync(home.pathOf('ran')));
} finally {
  home.remove();
  await world.close();
}
