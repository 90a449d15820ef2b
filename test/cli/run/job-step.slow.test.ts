// Cancels steps as GitHub's runner does: it signals only the step's own process, and reads the summary once the step's
// output has closed.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import { readCommands } from '../../../e2e/manual.ts';
import { createFolder } from '../../folder.ts';
import { FLYBALL, startFlyball } from '../flyball.ts';
import { ASK, provider, useProvider } from './run-script.ts';

useProvider();

const [WORKFLOW = ''] = readCommands('docs/guides/ci.md', 'yaml').get('a-ci-job') ?? [];
const RECIPE: string = parse(WORKFLOW).jobs.agent.steps.at(-1).run;
const RUN = 'flyball run --budget 2 --summary github --';

/** Each agent exits by itself when its folder is removed, so that a failing test leaves no process behind. */
const AGENT = `import { existsSync } from 'node:fs';
async function ask() { ${ASK} }
await ask();
setInterval(() => existsSync(import.meta.filename) || process.exit(), 100);`;

/** Ignores the signals, and tries another call after each. */
const STUBBORN = `${AGENT}
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => setTimeout(() => ask().catch(() => {}), 500));`;

const FILES = {
  'agent.mjs': `${AGENT} console.log('ready');`,
  'stubborn.mjs': `${STUBBORN} console.log('ready');`,
  'saving.mjs': `${AGENT} process.on('SIGINT', () => { console.log('saved'); process.exit(3); }); console.log('ready');`,
  'agent.sh': 'node stubborn.mjs & wait',
  'ci.sh': `${RUN} node agent.mjs; echo not reached`,
  'summary.md': '',
};

function startStep(script: string) {
  const folder = createFolder(FILES);
  onTestFinished(folder.remove);
  folder.write('step.sh', `cd ${folder.path}\n${script}\n`);
  const env = {
    PATH: `${dirname(FLYBALL)}:${dirname(process.execPath)}:${process.env.PATH}`,
    GITHUB_STEP_SUMMARY: folder.pathOf('summary.md'),
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    OPENAI_API_KEY: 'key-0123456789abcdef',
    FLYBALL_PORT: '0',
    FLYBALL_HEALTH_PORT: '0',
  };
  const step = startFlyball(['-e', folder.pathOf('step.sh')], { file: 'bash', env });
  return { ...step, summary: () => readFileSync(env.GITHUB_STEP_SUMMARY, 'utf8') };
}

// The agents share the step's output, so `finished` also shows that they have exited.
it.each([
  ['the recipe', RECIPE.replace('python agent.py', 'node agent.mjs'), ['SIGINT']],
  ['an agent that ignores signals', `exec ${RUN} node stubborn.mjs`, ['SIGINT']],
  ['a script that leaves a child behind', `exec ${RUN} sh agent.sh`, ['SIGTERM']],
  ['several lines, without exec', `${RUN} node stubborn.mjs\necho done`, ['SIGINT', 'SIGTERM']],
  ['a script that starts the run, in a pipeline', 'sh -e ci.sh | cat', ['SIGINT', 'SIGTERM']],
  ['a run in the background', `${RUN} node agent.mjs &\nwait`, ['SIGINT']],
] as const)('a cancelled step stops its agent and writes its summary: %s', async (_, script, signals) => {
  const step = startStep(script);
  await step.printed('ready');
  for (const signal of signals) step.process.kill(signal);
  const { out } = await step.finished;
  expect(out).toBe('status 200 26\nready\n');
  expect(step.summary()).toMatch(/Flyball: .* in 1 call, 0 denied/);
});

it('a run that a helper script left in the background continues until its step ends', async () => {
  // The second run ends after the first has had many chances to notice that the helper has exited.
  const step =
    startStep(`(${RUN} sh -c 'touch started; until [ -e last ]; do sleep 0.05; done; echo survived' &
    until [ -e started ]; do sleep 0.05; done)
    flyball run -- node --eval 'setTimeout(() => {}, 500)'
    touch last; until [ -s summary.md ]; do sleep 0.05; done`);
  expect((await step.finished).out).toContain('survived');
});

it('an agent gets the signal once, and its exit code is kept', async () => {
  const step = startStep(`exec ${RUN} node saving.mjs`);
  await step.printed('ready');
  step.process.kill('SIGINT');
  expect(await step.finished).toMatchObject({ code: 3, out: 'status 200 26\nready\nsaved\n' });
});

it.each([
  ['with nohup', `nohup ${RUN}`],
  ['without --summary github', 'flyball run --'],
])('a run %s outlives its step', async (_, run) => {
  // Both runs watch the same shell, so the second would have noticed its exit by the time that the first has ended.
  const step = startStep(`${RUN} node stubborn.mjs &
    ${run} sh -c 'echo started; until [ -s summary.md ]; do sleep 0.05; done; echo survived' &
    wait`);
  await Promise.all([step.printed('ready'), step.printed('started')]);
  step.process.kill('SIGTERM');
  expect((await step.finished).out).toContain('survived');
});
