// Runs the real Claude Code with three parallel subagents under `--budget VALUE`, in a namespace of
// test/cli/capture/namespace.ts. Prints the outcome as JSON.

import { readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { call, type Script, say } from '../../../examples/provider/script/script.ts';
import { startInternet } from '../../cli/capture/internet.ts';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { readGauges } from '../../sidecar/front-ends/http/books.ts';
import { until } from '../../sidecar/until.ts';
import { CLAUDE_TOOLS } from '../packages.ts';
import { runInHome } from '../run-client.ts';
import { CI_FOLDER, TERMINAL_AGENTS } from '../terminal/agents.ts';

const TASK = 'Count the valves in room';

const [budget = ''] = process.argv.slice(2);
const program = join(CI_FOLDER, TERMINAL_AGENTS.find(({ name }) => name === 'Claude Code')?.program ?? '');

let subagentCalls = 0;
const script: Script = ({ tools, entries }) => {
  if (tools.length === 0 || entries.some(({ kind }) => kind === 'call')) return [say('Done.')];
  if (JSON.stringify(entries).includes(TASK)) return [say(`There are ${++subagentCalls}.`)];
  return [1, 2, 3].map((room) =>
    call('Agent', {
      description: `Room ${room}`,
      prompt: `${TASK} ${room}.`,
      subagent_type: 'general-purpose',
    }),
  );
};
const healthPort = await findFreePort();
const metrics = async (): Promise<string> => (await fetch(`http://127.0.0.1:${healthPort}/metrics`)).text();

/** Resolves when the calls of all subagents overlap: each has reached the provider, or is held by Flyball. */
async function untilOverlapping(): Promise<void> {
  await until(
    () => readGauges({ metrics }),
    ([, held = 0]) => subagentCalls + held >= 3,
  );
}

const internet = await startInternet({
  isInNamespace: true,
  script,
  behaviour: ({ body }) =>
    body.includes(TASK) && !body.includes('"tool_use_id"') ? { heldUntil: untilOverlapping() } : {},
});
const home = createFolder();
try {
  const log = home.pathOf('decisions.jsonl');
  const flags = ['--port', '0', '--health-port', `${healthPort}`, '--budget', budget, '--decision-log', log];
  const words = [FLYBALL, 'run', ...flags, '--', ...CLAUDE_TOOLS.with(0, basename(program))];
  const { exitCode } = await runInHome(words, home, { ...internet, path: dirname(program) });
  const lines = readFileSync(log, 'utf8').trim().split('\n');
  const decisions = lines.map((line) => JSON.parse(line)).filter(({ event }) => event === 'decision');
  const outcomes = [...new Set(decisions.map(({ outcome }) => outcome))].sort();
  console.log(JSON.stringify({ exitCode, subagentCalls, outcomes }));
} finally {
  home.remove();
  await internet.close();
}
