// Checks every web UI state for axe violations and horizontal scrolling. REWRITE=1 regenerates the docs' screenshots,
// which use the Inter font (on Debian: fonts-inter).

import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { describe, expect, it } from 'vitest';
import type { ProcessRow } from '../../../core/page/page-api.ts';
import { planRow } from '../../core/subscriptions/sample-row.ts';
import { DESKTOP, PHONE } from './chromium.ts';
import {
  busyScene,
  dayBudget,
  emptyScene,
  longNamesScene,
  NOW_MS,
  ODD_NAMES,
  oddScene,
  oneAgentScene,
  sumOf,
} from './scenes.ts';
import { flawsOf, rowNames, shows, sidewaysOf } from './screen.ts';
import { ACCESS } from './stage.ts';
import { useStages } from './staged.ts';

const open = useStages();

/** Widths on both sides of each layout breakpoint. */
const WIDTHS = [360, 760, 761, 960, 961, 1_080, 1_081, 1_180, 1_181, 1_240, 1_241, 1_400, 1_401];

/** Colours do not depend on the width, so two runs of axe see both themes and both layouts. */
async function expectFlawless(page: Page): Promise<void> {
  for (const [viewport, colorScheme] of [
    [PHONE, 'dark'],
    [DESKTOP, 'light'],
  ] as const) {
    await page.setViewportSize(viewport);
    await page.emulateMedia({ colorScheme });
    expect(await flawsOf(page), `${viewport.width} px, ${colorScheme}`).toEqual([]);
  }
}

async function expectToFit(page: Page): Promise<void> {
  for (const width of WIDTHS) {
    await page.setViewportSize({ width, height: 900 });
    expect(await sidewaysOf(page)).toEqual([]);
  }
}

async function picture(page: Page, name: string): Promise<void> {
  if (process.env.REWRITE !== '1') return;
  await page.mouse.move(0, 0);
  await page.screenshot({
    path: fileURLToPath(new URL(`../../../docs/images/${name}.png`, import.meta.url)),
  });
}

describe('no axe violations or horizontal scrolling', () => {
  it('for a busy team: overview, an agent, its dialogs, a message, limits and activity', async () => {
    const stage = await open(busyScene());
    const { page } = stage;
    await stage.visit();
    await shows(page.locator('.spend'), 'researcher');
    await shows(page.locator('.asks .when'), 'Respond by 00:00 then it expires');
    await picture(page, 'page-overview');
    // The phone layout hides some columns.
    await page.emulateMedia({ colorScheme: 'dark' });
    expect(await flawsOf(page)).toEqual([]);
    await expectFlawless(page);

    await page.locator('.blocked').getByRole('link', { name: 'code-review' }).click();
    await shows(page.getByRole('dialog'), 'Denied and held calls');
    await shows(page.getByRole('dialog'), /monthly-spend for everyone .* of \$3,500\.00 this month/);
    await picture(page, 'page-agent');
    await expectFlawless(page);
    await page.getByRole('button', { name: 'Stop…' }).click();
    await page.getByLabel('Reason').waitFor();
    await expectFlawless(page);
    await page.getByRole('button', { name: 'Stop', exact: true }).click();
    await page.getByRole('button', { name: 'Undo' }).waitFor();
    await page.keyboard.press('Escape');

    for (const [view, text] of [
      ['Limits', 'revision 14'],
      [
        'Activity',
        /Denied calls .* code-review The call would have exceeded .* 3 times recently .* stopped code-review/,
      ],
    ] as const) {
      await page.getByRole('link', { name: view, exact: true }).click();
      await shows(page.locator('.list'), text);
      await expectFlawless(page);
    }
  });

  it.each([
    [
      'before the first call',
      emptyScene,
      ACCESS.readOnly,
      /No agent has made a call.* run --join URL .* 0 sidecars are connected/,
    ],
    ['for one agent', oneAgentScene, ACCESS.code, /Now coder Running .* Stop… Today .*claude/],
    ['for a signed-out user', emptyScene, ACCESS.signInToRead, /Token or link/],
  ])('%s', async (_state, scene, access, text) => {
    const stage = await open(scene(), { access });
    await stage.visit();
    await shows(stage.page.locator('main'), text);
    await expectFlawless(stage.page);
  });

  it('for a read-only user with stale figures', async () => {
    const stage = await open(oddScene(), { access: ACCESS.signInToAnswer });
    await stage.visit();
    await shows(stage.page.locator('.spend'), 'plain');
    await stage.page.context().setOffline(true);
    await stage.pass(2_000);
    await shows(stage.page.getByRole('alert'), 'is not responding');
    await stage.pass(38_000);
    await shows(stage.page.locator('.live'), 'Not updated');
    await expectFlawless(stage.page);
  });
});

it('unusual names are escaped and fit every width', async () => {
  const stage = await open(oddScene());
  const { page } = stage;
  await stage.visit();
  await shows(page.locator('.spend'), 'plain');
  expect((await rowNames(page)).sort()).toEqual([...ODD_NAMES, 'plain'].sort());
  await expectToFit(page);
  await page.setViewportSize(PHONE);

  for (const name of ODD_NAMES) {
    await page.locator('.spend').getByRole('link', { name }).click();
    await shows(page.getByRole('dialog'), 'Limits');
    expect(await page.getByRole('dialog').locator('h2').innerText()).toBe(name);
    expect(await sidewaysOf(page)).toEqual([]);
    await page.getByRole('button', { name: 'Close' }).click();
  }
  for (const view of ['Limits', 'Activity']) {
    await page.getByRole('link', { name: view, exact: true }).click();
    await shows(page.locator('.list'), new RegExp(`^${view}.*${ODD_NAMES[1]}`));
    await expectToFit(page);
  }
  expect(await page.locator('body script, [style]').count()).toBe(0);
});

it('long names and addresses are shown in full, on a desktop and on a phone', async () => {
  const scene = longNamesScene();
  const remembered = { session: 'one', repeatKey: 'k', addresses: [`${'long'.repeat(15)}@acme.org`] };
  const approvals = scene.approvals.map((each) => (each.budget ? each : { ...each, ...remembered }));
  const { page, visit } = await open({ ...scene, approvals }, { access: ACCESS.code });
  const expectFits = async (selector: string, text: string | RegExp): Promise<void> => {
    for (const viewport of [DESKTOP, PHONE]) {
      await page.setViewportSize(viewport);
      await shows(page.locator(selector), text);
      expect(await sidewaysOf(page)).toEqual([]);
    }
  };
  await visit();
  await expectFits('.spend', /west-11 Stopped .*west-12 Denied /);
  await page.getByRole('button', { name: /for the rest of the session$/ }).click();
  await expectFits('.ask', 'Confirmation code');
  await visit('?view=limits');
  await expectFits('.list', 'west-59');
  await visit('?view=activity');
  await page.getByRole('link', { name: 'west-12' }).click();
  await expectFits('.panel', 'daily-spend');
});

it("on a phone, the UI follows the system's dark mode and remembers the user's choice", async () => {
  const stage = await open(busyScene(), { viewport: PHONE, colorScheme: 'dark' });
  const { page } = stage;
  const background = () => page.evaluate('getComputedStyle(document.body).backgroundColor');
  await stage.visit();
  await shows(page.locator('.spend thead'), /^Agent Today December ↓$/);
  await picture(page, 'page-phone');
  expect(await background()).toBe('rgb(17, 18, 20)');
  await page.getByRole('button', { name: 'Toggle dark mode' }).click();
  await page.reload();
  expect(await background()).toBe('rgb(255, 255, 255)');
});

it('spend at a guessed price is marked with ~ and a footnote', async () => {
  const scene = oneAgentScene();
  const stage = await open({ ...scene, sums: scene.sums.map((sum) => ({ ...sum, guessedMicros: 1 })) });
  await stage.visit();
  await shows(stage.page.locator('.month'), '~$');
  await shows(stage.page.locator('.spend'), /~<\$.*at a guessed price: run flyball prices update/s);
  await expectToFit(stage.page);
});

it('on a laptop, limit names match `budget add`, and unused limits and denied tools are labelled', async () => {
  const [scene, coder] = [oneAgentScene(), { agent: 'coder', namespace: 'default', today: 0, budget: 1 }];
  const denied = { ...sumOf(coder, NOW_MS - (NOW_MS % 3_600_000), 0), denied: 1_200 };
  scene.sums.push({ ...denied, tool: 'wipe', model: 'unknown' }, { ...denied, inputTokens: 9 });
  scene.limits.push({ ...dayBudget(coder), limit: 'idle', key: {}, per: ['agent'] });
  const { page, visit } = await open(scene);
  await visit('?view=limits&agent=coder&agentNamespace=default');
  await shows(page.locator('.list'), /Top-up agents\/daily-spend agent coder .* agents\/idle each agent /);
  await shows(page.getByRole('dialog'), 'Tools today Name Calls Cached input Spent wipe 1,200 denied');
  await expectFlawless(page);
});

it('with no process running, the saved usage view still says who is blocked', async () => {
  const busy = busyScene();
  const agents = busy.agents.map((each) => ({ ...each, lastAllowedMs: 0, openCalls: 0, heldCalls: 0 }));
  const sidecars = { connected: 0, silent: 0, behind: 0 };
  const scene = {
    ...busy,
    agents,
    sidecars,
    stops: [],
    approvals: [],
    savedNote: 'This is the usage saved in /state.',
  };
  const { page, visit } = await open(scene, { access: ACCESS.readOnly });
  await visit();
  await shows(
    page.locator('body'),
    /Saved Read only 2 agents are blocked.* code-review Denied \$.*saved in \/state\./,
  );
  expect(await page.locator('body').innerText()).not.toMatch(/Live|Running/);
  await expectFlawless(page);
  await visit('?view=limits');
  await shows(page.locator('.list'), 'daily-spend');
  expect(await page.locator('.list').innerText()).not.toMatch(/within limit|Policy revision/);
});

it('the saved usage view has a Now panel only while a process runs, and links to its live page', async () => {
  const processes: ProcessRow[] = [];
  const scene = { ...oneAgentScene(), limits: [], savedNote: 'Saved in /state.', processes };
  const { page, visit, pass } = await open(scene, { access: ACCESS.readOnly });
  await visit();
  await shows(page.locator('main'), /^No agents are blocked\. Spent \S+ so far today\. Today .* <\$0\.01 /);
  processes.push({ name: 'flyball serve (pid 7)', isResponding: true, pageUrl: 'http://127.0.0.1:7/' });
  await pass(2_000);
  await visit();
  expect(await page.getByRole('link', { name: 'Open its live page' }).getAttribute('href')).toBe(
    'http://127.0.0.1:7/',
  );
});

it("the overview shows a subscription's windows, with their movement, ceiling and reset", async () => {
  const run = { agent: 'coder', movedPercent: 12, ceilingPercent: 70 };
  const plans = [planRow(NOW_MS, run), planRow(NOW_MS, { window: 'weekly', readAtMs: NOW_MS - 7_200_000 })];
  const { page, visit } = await open({ ...oneAgentScene(), plans });
  await visit();
  await shows(
    page.locator('.plans'),
    /5-hour anthropic 42 % ceiling 70 % \+12 % coder \S+ in 1 h weekly anthropic 42 % 2 h ago/,
  );
  await expectFlawless(page);
});
