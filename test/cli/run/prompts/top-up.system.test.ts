// The end of a budget, for a person who sees only a full-screen agent in a terminal with job control.

import { chmodSync } from 'node:fs';
import { expect, it } from 'vitest';
import { AGENT, enter, PROMPT_CODE, startRun, withCode } from './shell-run.ts';

it.each([
  ['a budget for the run', '0.3'],
  ['a daily budget', '0.3/day'],
  ['a budget that is smaller than one call', '0.000001'],
])('Ctrl-Z and one line top up %s, even after the screen was cleared', async (_, budget) => {
  const { window, call, spend, openPrompt } = await startRun(`--budget ${budget}`);
  await window.type('l');
  const denial = await spend();
  expect(denial).toMatch(
    /^4\d\d .* To continue, add to the budget: press Ctrl-Z, or run "flyball budget add /,
  );
  expect(denial).not.toMatch(/owner|pod/);
  await enter(window, `$2 ${(await openPrompt())?.toLowerCase()}`);
  await window.waitFor(/added \$2\.00 to command-line.*agent resumed/s);
  expect(await call()).toBe('200');
});

it('the warning at 80 % is drawn over the running agent, and is not repeated after the run', async () => {
  const { window, call } = await startRun('--budget 0.3');
  await window.type('l');
  await call();
  await window.waitFor(/^flyball: 83 % of the limit command-line\/run-budget is used; Ctrl-Z to top up *\n/);
  await window.type('l');
  // The warning may be drawn again at any time, above the agent's output.
  await window.waitFor(/\ncleared\s*$/);
  await window.type('q');
  expect(await window.waitFor('usage summary')).not.toMatch(/cleared.*83 %/s);
});

it('a denial is drawn over the running agent, with the way to top up', async () => {
  const { window, spend } = await startRun('--budget 0.3');
  await window.type('l');
  await spend();
  await window.waitFor(/^flyball: command-line\/run-budget denied a call; Ctrl-Z to top up *\n/);
});

it('the command in the denial works in another terminal, and makes the run show its code', async () => {
  // A script cannot lend its terminal, so the denial does not offer Ctrl-Z.
  const { window, call, spend, openShell } = await startRun(
    '--budget 0.3',
    // The first run leaves a saved key of the same budget.
    { toLine: (run) => `flyball run --budget 1 --pod other -- ${AGENT} call-once; sh -c '${run}; exit'` },
  );
  await window.type('l');
  const [, command = ''] = /add to the budget: run "(.*)" in another terminal/.exec(await spend()) ?? [];
  const other = await openShell();
  await enter(other, command.replace('AMOUNT', '2'));
  await other.waitFor('Enter the confirmation code');
  const shown = /confirmation code, it is (\S+)/;
  await enter(other, shown.exec(await window.waitFor(shown))?.[1] ?? '');
  await other.waitFor('was increased by 2.00');
  expect(await call()).toBe('200');
});

it("an agent cannot top up by command, nor by typing an earlier prompt's code or the run's code", async () => {
  const { window, start, call, spend, openPrompt } = await startRun('--budget 0.3', { toLine: withCode });
  await spend();
  await window.type('r');
  await window.waitFor('own top-up: 125');
  const earlier = await openPrompt();
  await window.press('Enter');
  await window.waitFor('agent resumed');
  await openPrompt();
  for (const [at, code] of ['', earlier, /use the code (\S+)/.exec(start)?.[1]].entries()) {
    await enter(window, `2 ${code}`);
    await window.waitFor(new RegExp(`(nothing was added.*){${at + 1}}\n> *$`, 'ms'));
  }
  await window.press('Enter');
  await window.waitFor(/^(?!.*nothing was added).*agent resumed/s);
  expect(await call()).toMatch(/^429 /);
});

it('Ctrl-C in the prompt returns to the agent, and a second Ctrl-Z suspends the run', async () => {
  const { window, call, openPrompt } = await startRun('--budget 0.3');
  await call();
  await window.waitFor('Ctrl-Z to top up');
  await openPrompt();
  await window.press('C-c');
  await window.waitFor('agent resumed');
  await openPrompt();
  await window.press('C-z');
  await window.waitFor('Stopped');
  await enter(window, 'fg');
  await window.waitFor(/^(?!.*Stopped).*agent resumed/s);
  await enter(window, `2 ${await openPrompt()}`);
  await window.waitFor('added $2.00');
});

it('Ctrl-Z suspends the run at once while no budget is low', async () => {
  const { window, call } = await startRun('--budget 2');
  await call();
  await window.press('C-z');
  expect(await window.waitFor('Stopped')).not.toContain('add to the budget');
});

it('SIGTERM during the prompt ends the suspended agent, and the run prints its summary', async () => {
  const { window, pid, call, openPrompt, openShell } = await startRun('--budget 0.3', {
    toLine: (run) => `${run}; echo "exit $?"`,
  });
  await call();
  await window.waitFor('Ctrl-Z to top up');
  await openPrompt();
  await enter(await openShell(), `kill ${pid}`);
  expect(await window.waitFor(/exit \d+/)).toMatch(/usage summary.*exit 143/s);
});

it.each(['stops-alone', 'keeps-running'])('the prompt opens for an agent that %s on Ctrl-Z', async (mode) => {
  const { window, call, spend, openPrompt } = await startRun('--budget 0.3', { mode });
  await spend();
  await enter(window, `2 ${await openPrompt()}`);
  await window.waitFor('agent resumed');
  expect(await call()).toBe('200');
});

it('Ctrl-Z opens the prompt while the run is waiting for stty', async () => {
  const { folder, window, pid, call } = await startRun('--budget 0.3');
  await call();
  await window.waitFor('Ctrl-Z to top up');
  // The next stty signals the run's process group, as Ctrl-Z would at that moment.
  folder.write('bin/stty', `#!/bin/sh\nrm "$0"\nkill -TSTP -${pid}\nexec stty "$@"\n`);
  chmodSync(folder.pathOf('bin/stty'), 0o755);
  // If a redraw of the warning starts stty first, this key lands in the prompt.
  await window.type('c');
  expect(await window.waitFor(/^>/m)).toMatch(PROMPT_CODE);
});

it('Ctrl-Z opens the prompt again after a top-up that was too small', async () => {
  const { window, spend, openPrompt } = await startRun('--budget 0.3');
  await spend();
  await enter(window, `0.01 ${await openPrompt()}`);
  await window.waitFor('agent resumed');
  expect(await openPrompt()).toHaveLength(5);
});

it("the terminal's replies to the agent do not become a part of the amount", async () => {
  const { window, spend } = await startRun('--budget 0.3', { mode: 'queries' });
  await spend();
  await window.press('C-z');
  await enter(window, `2 ${PROMPT_CODE.exec(await window.waitFor(/^>/m))?.[1]}`);
  expect(await window.waitFor(/ added/)).toContain('added $2.00');
});
