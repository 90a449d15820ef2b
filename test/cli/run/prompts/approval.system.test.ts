// Approval requests, for a person who sees only a full-screen agent in a terminal with job control.

import { hash } from 'node:crypto';
import { globSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import type { TerminalWindow } from '../../../real-agents/terminal/tmux.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { enter, PROMPT_CODE, startRun, withCode } from './shell-run.ts';

const policy = policyOf(
  ['{name: calls, unit: Requests, rates: [{limit: 1M, window: 1s}]}'],
  '  requireApproval: [{tools: [Bash]}]\n',
);
const OWN_CODE = `--confirmation sha256:${hash('sha256', 'mine')}`;
const BANNER =
  /^flyball: coder is waiting for approval of the tool Bash.*\n\{"command":"git push"\} *\n.*flyball approve (\w+)/;

/** Makes the model push, and resolves to the id in the banner. */
async function push(window: TerminalWindow): Promise<string | undefined> {
  await window.type('lp');
  return BANNER.exec(await window.waitFor(BANNER))?.[1];
}

/** Waits until the last question on the screen is about `text`, and resolves to its code. */
async function codeFor(window: TerminalWindow, text: string): Promise<string | undefined> {
  return PROMPT_CODE.exec(
    await window.waitFor(new RegExp(`approval request [^>]*${text}[^>]*\n>\\s*$`)),
  )?.[1];
}

it.each([
  ['y', 1],
  ['No', 0],
])(
  'Ctrl-Z shows the call and its policy, and after "%s" the agent receives %i calls',
  async (verdict, calls) => {
    const { window, openPrompt } = await startRun('--policies p.yaml', { policy });
    await push(window);
    const code = await openPrompt();
    expect(await window.screen()).toMatch(/approval request .*the tool Bash.*policy \S*test.*"git push"/s);
    await enter(window, `${verdict} ${code}`);
    await window.waitFor(new RegExp(`agent resumed.*git push: received ${calls}`, 's'));
    await window.press('C-z');
    await window.waitFor('Stopped');
  },
);

it('the banner returns after the screen has scrolled, and leaves room for the confirmation code', async () => {
  const { window, openShell } = await startRun('--policies p.yaml', { policy });
  const id = await push(window);
  await window.type('s');
  await window.waitFor('scrolled');
  expect(await window.waitFor(BANNER)).toContain('Ctrl-Z to decide');
  const other = await openShell();
  await enter(other, `flyball approve ${id}`);
  const shown = /git push.*confirmation code, it is (\w{5}-\w{5})/s;
  await enter(other, shown.exec(await window.waitFor(shown))?.[1] ?? '');
  await window.waitFor(/^(?!.*Ctrl-Z to decide).*received 1/s);
});

it('one Ctrl-Z goes through all waiting calls, including those of one response, and Enter skips one', async () => {
  const { window, openPrompt } = await startRun('--policies p.yaml', { policy });
  await push(window);
  await window.type('t');
  await window.waitFor('1 more waiting');
  await openPrompt();
  await window.press('Enter');
  for (const command of ['make one', 'make two']) await enter(window, `y ${await codeFor(window, command)}`);
  await window.waitFor(/agent resumed.*make one: received 2/s);
  expect(await window.waitFor(BANNER)).not.toContain('git push: received');
});

it('a request whose hold has ended comes after a held one, and its verdict applies to the retry', async () => {
  const { window } = await startRun('--policies p.yaml', { policy });
  await window.type('lh');
  await window.waitFor('git push: received 0');
  await window.type('t');
  await window.waitFor('make one');
  await window.press('C-z');
  await codeFor(window, 'make one');
  await window.press('Enter');
  await enter(window, `y ${await codeFor(window, 'git push[^>]*no longer held')}`);
  await window.waitFor(/make one.*Ctrl-Z to decide.*agent resumed/s);
  await window.type('p');
  await window.waitFor('git push: received 1');
});

it('a budget request takes an amount, and no top-up prompt follows it', async () => {
  const { window, call, openPrompt } = await startRun('--policies p.yaml', {
    policy: policyOf([
      '{name: ask, unit: Requests, budget: {limit: 1, period: Total}, onLimit: {action: Ask}}',
    ]),
  });
  await call();
  await window.type('lp');
  await window.waitFor('Ctrl-Z to decide');
  const code = await openPrompt();
  await enter(window, `y lots ${code}`);
  await window.waitFor(/nothing was decided: the amount.*\n>/);
  await enter(window, `y 7 ${code}`);
  await window.waitFor(/ added 7 .*agent resumed.*received 1/s);
});

it("nothing is approved by input that was typed ahead, by an earlier prompt's code or by the run's code", async () => {
  const { window, start, openPrompt } = await startRun('--policies p.yaml', { policy, toLine: withCode });
  const id = await push(window);
  const earlier = await openPrompt();
  await window.press('C-c');
  await window.waitFor('agent resumed');
  const code = await openPrompt();
  // The last line is what the prompt reads if the agent types "y " just before the person denies.
  for (const [at, rest] of ['', id, earlier, /use the code (\S+)/.exec(start)?.[1], `n ${code}`].entries()) {
    await enter(window, `y ${rest}`);
    await window.waitFor(new RegExp(`(nothing was decided.*){${at + 1}}\n> *$`, 'ms'));
  }
  await enter(window, `n ${code}`);
  await window.waitFor('received 0');
});

it('a long command is shown in full with its escapes as text, whatever the agent has sent to the terminal', async () => {
  const { window, openPrompt } = await startRun('--policies p.yaml --confirmation none', {
    policy,
    mode: 'queries',
  });
  await window.type('le');
  await window.waitFor('Ctrl-Z to decide');
  expect(await openPrompt()).toBeUndefined();
  expect(await window.screen()).toMatch(/echo \\u001b\[2J\\u\{202e\}(long ){120}; the end/);
  await enter(window, 'n');
  await window.waitFor('agent resumed');
});

it.each([
  ['a second Ctrl-Z', ''],
  ['Ctrl-Z with a custom code', OWN_CODE],
])('after %s, flyball approvals lists the request of the suspended run', async (_, flags) => {
  const { window, folder, openPrompt } = await startRun(`--policies p.yaml ${flags}`, { policy });
  const id = await push(window);
  if (flags === '') await openPrompt();
  await window.press('C-z');
  await window.waitFor('Stopped');
  await enter(window, `clear; flyball approvals; flyball approve ${id}; echo "exit $?"`);
  expect(await window.waitFor(/exit \d/)).toMatch(
    new RegExp(`is suspended.*${id}  open  the tool Bash.*resume it with fg and try again.*exit 125`, 's'),
  );
  const saved = globSync(folder.pathOf('.local/state/flyball/running/*'))
    .map((file) => readFileSync(file, 'utf8'))
    .join();
  expect(saved).toContain(id);
  expect(saved).not.toContain('git push');
});

it.each(['', '--budget 5'])(
  "run --join %s shows the server's request, which is approved in the shell",
  async (flags) => {
    const port = await findFreePort();
    const serve = `flyball serve --policies p.yaml --port ${port} --health-port 0 ${OWN_CODE} >log 2>&1 &`;
    const { window } = await startRun(`--join http://127.0.0.1:${port} ${flags}`, {
      policy,
      toLine: (run) => `${serve} until grep -qs ${port} log; do sleep 0.1; done; ${run}`,
    });
    const id = await push(window);
    await window.press('C-z');
    await window.waitFor('Stopped');
    await enter(window, `flyball approve ${id} && fg`);
    await window.waitFor('Enter the confirmation code');
    await enter(window, 'mine');
    await window.waitFor(`approval request ${id} is no longer open`);
    await window.waitFor('received 1');
  },
);
