// Actions in the web UI, and the permissions that they require.

import { describe, expect, it } from 'vitest';
import { until } from '../../sidecar/until.ts';
import { busyScene, NOW_MS } from './scenes.ts';
import { focused, pressByKeys, shows } from './screen.ts';
import { ACCESS, CODE, type Stage, TOKEN } from './stage.ts';
import { useStages } from './staged.ts';

const open = useStages();
const ALLOW = 'Allow $5.00 more for researcher';

/** Expects the status message to show this text and have focus. */
const said = ({ page }: Stage, text: string) =>
  until(
    () => focused(page),
    (name) => name.includes(text),
  );
const stopped = ({ source }: Stage) => source.activeStops().flatMap(({ target }) => target.agent ?? []);
const extras = ({ source }: Stage) => source.budgets.map(({ result }) => 'extra' in result && result.extra);

describe('using only the keyboard', () => {
  it('a user can approve a request, resume an agent, and undo both actions', async () => {
    const stage = await open(busyScene());
    const { page } = stage;
    await stage.visit();
    await pressByKeys(page, ALLOW);
    await said(stage, 'researcher');
    await shows(page.locator('h1'), '3 agents are blocked.');
    await page.keyboard.press('Tab');
    expect(await focused(page)).toBe('Undo');
    await page.keyboard.press('Enter');
    await said(stage, 'Reverted $5.00 of the top-up');
    expect(extras(stage)).toEqual([5_000_000, 0]);

    await pressByKeys(page, 'Resume test-fixer');
    await said(stage, 'Resumed test-fixer');
    expect(stopped(stage)).toEqual([]);
    await pressByKeys(page, 'Undo');
    await said(stage, 'Stopped test-fixer');
    expect(stopped(stage)).toEqual(['test-fixer']);
    await pressByKeys(page, 'Dismiss');
    await page.locator('.message').waitFor({ state: 'detached' });
    expect(await focused(page)).not.toBe('nothing');
  });

  it('a user can deny a request, stop an agent for an hour, and find both actions in Activity', async () => {
    const stage = await open(busyScene());
    const { page, source } = stage;
    await stage.visit();
    await pressByKeys(page, 'Deny researcher');
    await said(stage, 'Denied researcher');
    expect(source.answers).toMatchObject([{ agent: 'researcher', state: 'denied' }]);

    await pressByKeys(page, 'support-triage');
    await pressByKeys(page, 'Stop… support-triage');
    await until(
      () => focused(page),
      (name) => name === 'resumed manually',
    );
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Tab');
    await page.keyboard.type('too dear\n');
    await said(stage, 'Stopped support-triage');
    expect(source.stops.at(-1)).toMatchObject({
      target: { namespace: 'support', agent: 'support-triage' },
      untilMs: NOW_MS + 3_600_000,
      reason: 'too dear',
    });
    await shows(page.getByRole('dialog'), 'Stopped by lead');
    await page.keyboard.press('Escape');
    await until(
      () => focused(page),
      (name) => name === 'support-triage',
    );

    await pressByKeys(page, 'Activity');
    await shows(
      page.locator('.list > table tbody'),
      /lead stopped support-triage until 15:32 “too dear” this page.*lead denied more budget for researcher/,
    );
  });

  it('a user can top up a budget and sees an error for an invalid amount', async () => {
    const stage = await open(busyScene());
    const { page } = stage;
    await stage.visit();
    await pressByKeys(page, 'Allow more… for code-review');
    const field = page.getByLabel('More dollars today');
    await field.fill('7,50');
    await page.keyboard.press('Enter');
    await shows(page.getByRole('alert'), 'such as 5.00, greater than 0 and at most $1,000,000,000.00.');
    await field.fill('7.50');
    await page.keyboard.press('Enter');
    await said(stage, '$7.50 more for code-review');
    expect(extras(stage)).toEqual([7_500_000]);
  });

  it.each([
    ['7', 7_000_000],
    ['0.5', 500_000],
    ['', 5_000_000],
  ])('a typed amount replaces the suggested top-up: "%s" grants %d micro-dollars', async (typed, micros) => {
    const stage = await open(busyScene());
    const { page } = stage;
    await stage.visit();
    await pressByKeys(page, 'Allow more… for code-review');
    await page.getByLabel('More dollars today').waitFor();
    await page.keyboard.type(`${typed}\n`);
    await said(stage, 'more for code-review');
    expect(extras(stage)).toEqual([micros]);
  });

  it('focus is kept as rows change, and moves to the heading when its row is removed', async () => {
    const stage = await open(busyScene());
    const { page, source } = stage;
    await stage.visit();
    await page.getByRole('button', { name: 'Resume test-fixer' }).focus();
    const stop = {
      by: 'sre',
      atMs: NOW_MS,
      reason: '',
      target: { namespace: 'platform', agent: 'test-fixer' },
    };
    await source.stop({ ...stop, kind: 'stop', untilMs: NOW_MS + 60_000 });
    await stage.pass(2_000);
    await shows(page.locator('.blocked li').nth(1), 'test-fixer');
    expect(await focused(page)).toBe('Resume test-fixer');

    await source.stop({ ...stop, kind: 'resume', untilMs: Number.POSITIVE_INFINITY });
    await stage.pass(2_000);
    await shows(page.locator('h1'), '3 agents are blocked');
    expect(await focused(page)).toBe('Blocked now');
  });
});

it('the second of two approvers sees who decided first', async () => {
  const stage = await open(busyScene());
  const { page, source } = stage;
  await stage.visit();
  await page.route('**/answers/*', async (route) => {
    await source.answer({ id: source.scene.approvals[0]?.id ?? '', isYes: false, by: 'sre' });
    await route.continue();
  });
  await page.getByRole('button', { name: ALLOW }).click();
  await said(stage, 'sre already');
  expect(extras(stage)).toEqual([]);
});

it('the second click of a double click is ignored, even if another button has moved under the pointer', async () => {
  const stage = await open(busyScene());
  await stage.visit();
  const resume = stage.page.getByRole('button', { name: 'Resume test-fixer' });
  await resume.hover();
  await stage.page.mouse.down({ clickCount: 2 });
  await stage.page.mouse.up({ clickCount: 2 });
  await stage.page.getByRole('button', { name: ALLOW }).click();
  await said(stage, 'researcher');
  expect(stopped(stage)).toEqual(['test-fixer']);
});

it('a top-up can be undone in Activity after a reload, also after a failure and with a double click', async () => {
  const stage = await open(busyScene());
  const { page } = stage;
  await stage.visit();
  await page.getByRole('button', { name: 'Allow more… for code-review' }).click();
  await page.getByLabel('More dollars today').fill('7');
  await page.keyboard.press('Enter');
  await said(stage, 'more for code-review');
  await stage.visit('?view=activity');
  await page.route('**/undo*', (route) => route.abort(), { times: 1 });
  await page.getByRole('button', { name: /^Undo: added \$7.00/ }).click();
  await page.locator('.message').getByRole('button', { name: 'Undo' }).click();
  await said(stage, 'Reverted $7.00');
  await page.getByRole('button', { name: 'Dismiss' }).hover();
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  await page.getByRole('button', { name: /^Undo/ }).waitFor({ state: 'detached' });
  expect([extras(stage), await page.locator('.message').count()]).toEqual([[7_000_000, 0], 1]);
});

it('on a laptop, the first action requires the confirmation code, and a wrong code has no effect', async () => {
  const stage = await open(busyScene(), { access: ACCESS.code });
  const { page } = stage;
  await stage.visit();
  const enter = async (code: string): Promise<void> => {
    await page.getByLabel('Confirmation code').fill(code);
    await page.keyboard.press('Enter');
  };
  await page.getByRole('button', { name: ALLOW }).click();
  await enter('код');
  await shows(page.getByRole('alert'), 'Incorrect confirmation code.');
  expect(extras(stage)).toEqual([]);
  await enter(CODE);
  await said(stage, 'researcher');
  await page.getByRole('button', { name: 'Undo' }).click();
  await said(stage, 'Reverted');
  expect(extras(stage)).toEqual([5_000_000, 0]);
});

describe('signing in', () => {
  it('with a link removes the token from the URL before any request is sent', async () => {
    const stage = await open(busyScene(), { access: ACCESS.signInToRead });
    const { page, requests } = stage;
    const addresses: string[] = [];
    await page.route('**/v1/page/session?*', async (route) => {
      addresses.push(await page.evaluate('location.href'));
      await route.continue();
    });
    await stage.visit(`?view=limits#link=${TOKEN}`);
    await shows(page.locator('h1'), 'Limits');
    await page.unrouteAll({ behavior: 'wait' });
    expect(new Set(addresses)).toEqual(new Set([`${stage.url}?view=limits`]));
    expect(requests.filter(({ search }) => search.includes(TOKEN))).toEqual([]);

    await page.getByRole('button', { name: 'Sign out' }).click();
    await shows(page.locator('h1'), 'Sign in.');
    expect(await page.locator('body').innerText()).not.toContain('daily-spend');
  });

  it('explains a failed link, accepts a pasted one, and prompts again after expiry', async () => {
    const stage = await open(busyScene(), { access: ACCESS.signInToRead });
    const { page } = stage;
    await stage.visit('#link=old');
    await shows(page.getByRole('alert'), 'That token has expired.');
    await page.getByLabel('Token or link').fill(`${stage.url}#link=${TOKEN}`);
    await page.keyboard.press('Enter');
    await shows(page.locator('h1'), 'waiting for your approval');

    await page.context().clearCookies();
    await stage.pass(2_000);
    await shows(page.locator('h1'), 'Sign in.');
  });

  it('shows the action buttons to a previously read-only user', async () => {
    const stage = await open(busyScene(), { access: ACCESS.signInToAnswer });
    const { page } = stage;
    await stage.visit();
    await shows(page.locator('h1'), 'waiting for approval');
    expect(await page.locator('.blocked button').count()).toBe(0);
    await page.getByRole('button', { name: 'Sign in to act' }).click();
    await page.getByLabel('Token or link').fill(TOKEN);
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: ALLOW }).click();
    await said(stage, 'researcher');
  });
});
