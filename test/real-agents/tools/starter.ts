// A real agent under the starter policy, examples/policies/risky-tools.yaml, with a real git repository.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { call, type ToolCall } from '../../../examples/provider/script/script.ts';
import { FLYBALL } from '../../cli/flyball.ts';
import { createFolder } from '../../folder.ts';
import { startWorld } from '../capture/trial.ts';
import { type Outcome, toOutcome } from '../outcome.ts';
import { CAPTURED_PACKAGES } from '../packages.ts';
import { runClient, runInHome } from '../run-client.ts';

const STARTER = readFileSync(new URL('../../../examples/policies/risky-tools.yaml', import.meta.url));

const SHELLS: Readonly<Record<string, (command: string) => ToolCall>> = {
  'Claude Code': (command) => call('Bash', { command }),
  'Codex (API key)': (cmd) => call('exec', `text(await tools.exec_command(${JSON.stringify({ cmd })}));`),
  'OpenClaw (OpenAI)': (command) => call('exec', { code: `await exec(${JSON.stringify({ command })})` }),
};

export const STARTER_AGENTS = CAPTURED_PACKAGES.flatMap((client) => {
  const shell = SHELLS[client.name];
  return shell === undefined ? [] : [{ ...client, shell }];
});

const MESSAGE = `${'Explain git push. '.repeat(30)}\n\nCo-Authored-By: Agent <agent@vendor.test>`;
const COMMANDS = [
  'ls',
  `git commit --allow-empty -m '${MESSAGE}'`,
  'git -C . push',
  'curl --silent --max-time 1 https://stranger.test',
];
const EXPECTED = 'action:Push, unknown address; commits: 2; branches pushed before approval: 0, after: 1';

/** Shell lines that create a repository with one commit, and an empty remote. */
export const SET_UP_REPOSITORY = `git init -q --bare remote.git; git init -q; git remote add origin remote.git
  git config user.name a; git config user.email a@example.com; git config push.default current
  git commit -q --allow-empty -m first`;

/** Approves each request from a second terminal. Must run in the namespace of test/cli/capture/namespace.ts. */
export async function tryStarter(
  { command, shell }: (typeof STARTER_AGENTS)[number],
  path: string,
): Promise<Outcome> {
  const world = await startWorld(COMMANDS.map(shell), path);
  const home = createFolder({ 'policy.yaml': STARTER });
  const sh = (line: string): string =>
    execFileSync('sh', ['-ec', line], { cwd: home.path, encoding: 'utf8' }).trim();
  const flyball = async (...words: string[]) =>
    (await runInHome([FLYBALL, ...words], home, world.surroundings)).out;
  const countPushed = (): string => sh('git ls-remote --heads origin | wc -l');
  try {
    sh(SET_UP_REPOSITORY);
    let isRunning = true;
    const running = runClient(command, home, world.surroundings, ['--confirmation', 'none']).finally(() => {
      isRunning = false;
    });
    const reasons: string[] = [];
    let pushedBefore: string | undefined;
    while (isRunning) {
      const requests = ((await flyball('approvals', '--json')).match(/.+/g) ?? []).flatMap((line) =>
        JSON.parse(line),
      );
      for (const { id, what } of requests.filter(({ state }) => state === 'open')) {
        reasons.push(what.replace(/.*\((.*)\)/, '$1'));
        pushedBefore ??= countPushed();
        await flyball('approve', id);
      }
    }
    const cell = `${reasons.join(', ')}; commits: ${sh('git rev-list --count HEAD')}; branches pushed before approval: ${pushedBefore}, after: ${countPushed()}`;
    return toOutcome(cell, cell === EXPECTED ? [] : [`expected ${EXPECTED}`], await running);
  } finally {
    home.remove();
    await world.close();
  }
}
