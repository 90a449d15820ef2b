// `make recording`: the real Claude Code meets its budget at a mock provider, and is topped up. Writes the screens to
// docs/images/top-up.svg, and the run's summary to the README. Must run in the namespace of test/cli/capture/namespace.ts.

import { readFileSync, writeFileSync } from 'node:fs';
import { say } from '../../../../examples/provider/script/script.ts';
import { CI_FOLDER, CLAUDE_CODE } from '../agents.ts';
import { IDLE, submit } from '../session.ts';
import { startWorkstation } from '../workstation.ts';
import { type Frame, renderAnimation } from './animation.ts';

const COMMAND = 'flyball run --budget 2 -- claude';
const SIZE = { columns: 110, rows: 26 };

/** The mock bills these input tokens with each call, so that two calls use up the budget. */
const COMPACTION_TOKENS = 150_000;

/** The parts of the last screen that the README quotes. */
const EXCERPTS = /^flyball: (?:limits: .*|\S+ added .*|usage summary.*(?:\n.*){3})/gm;

let reply = '';
const settings = { ...JSON.parse(CLAUDE_CODE.files?.['.claude.json'] ?? ''), hasSeenAutoDefaultNotice: true };
const agent = {
  ...CLAUDE_CODE,
  files: { '.claude.json': JSON.stringify(settings) },
  env: {
    ...CLAUDE_CODE.env,
    CLAUDE_CODE_DISABLE_NONESSENTIAL_TRAFFIC: '1',
    CLAUDE_CODE_DISABLE_TERMINAL_TITLE: '1',
  },
};
const workstation = await startWorkstation(agent, CI_FOLDER, {
  script: () => [say(reply)],
  behaviour: { compactionTokens: COMPACTION_TOKENS },
});
const window = await workstation.open("PS1='$ ' exec bash --norc", SIZE.columns, SIZE.rows);
const frames: Frame[] = [];

/** Adds a frame once the screen shows this, and returns the screen. */
async function record(expected: string | RegExp, seconds: number): Promise<string> {
  const screen = await window.waitFor(expected);
  // Few fonts have this arrow.
  frames.push({ screen: screen.replaceAll('⏵', '▸'), seconds });
  return screen;
}

async function ask(prompt: string, response: string): Promise<void> {
  reply = response;
  await submit(window, prompt, async () => (await window.screen()).includes(response));
  await record(IDLE, 2);
}

try {
  await window.waitFor('$');
  await window.type(COMMAND);
  await record(COMMAND, 2);
  await window.press('Enter');
  await window.waitFor(agent.ready);
  await ask('Port the parser to the new API', 'The parser now uses the new API.');
  await ask('Update its tests', 'The tests are updated.');
  await submit(window, 'Now the docs', async () => (await window.screen()).includes('Budget used up'));
  const still = frames.length;
  await record(/^ +flyball: \S+ denied a call; Ctrl-Z to top up/m, 3);
  await window.press('C-z');
  const [, topUp = ''] = /such as: (2 \w+)/.exec(await record(/to go to the shell\. *\n>/, 3)) ?? [];
  await window.type(topUp);
  await record(`> ${topUp}`, 1);
  await window.press('Enter');
  await record(/^ +flyball: \S+ added \$2\.00/m, 2);
  await ask('Continue', 'The docs are updated.');
  await submit(window, agent.quit, async () => (await window.screen()).includes('usage summary'));
  const output = (await record(/usage summary.*\n\$/s, 4)).match(EXCERPTS) ?? [];
  writeFileSync('docs/images/top-up.svg', renderAnimation(frames, SIZE, still));
  const block = `\`\`\`console\n$ ${COMMAND}\n${output.join('\n...\n').replace(/ +$/gm, '')}\n\`\`\``;
  writeFileSync(
    'README.md',
    readFileSync('README.md', 'utf8').replace(/```console\n.*?```/s, () => block),
  );
} finally {
  await workstation.close();
}
