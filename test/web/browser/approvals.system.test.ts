// Tests what an approver sees before allowing a tool call.

import { expect, it } from 'vitest';
import { showCall } from '../../../core/approvals/shown-call.ts';
import { PHONE } from './chromium.ts';
import { paymentScene } from './scenes.ts';
import { flawsOf, shows } from './screen.ts';
import { ACCESS } from './stage.ts';
import { useStages } from './staged.ts';

const open = useStages();

it('shows arguments next to each Allow button, with truncation marked and markup escaped', async () => {
  const args = { amount: 48_000.5, memo: 'x'.repeat(100_000), to: '<img src=x onerror=alert(1)>\u202e' };
  const shown = showCall('POST /pay', args) ?? '';
  const { page, visit } = await open(paymentScene(shown), { access: ACCESS.code, viewport: PHONE });
  const expectShownIn = async (selector: string): Promise<void> => {
    await shows(page.locator(selector), 'Show the whole call');
    expect(await page.locator(`${selector} .arguments`).innerText()).toBe(shown);
    expect(await flawsOf(page)).toEqual([]);
  };
  await visit();
  await expectShownIn('.blocked');
  await page.locator('.blocked').getByRole('link', { name: 'payer' }).click();
  await expectShownIn('.panel');
  await page.locator('.panel').getByRole('button', { name: 'Allow the tool call' }).click();
  await expectShownIn('.ask');
  await page.locator('.ask').getByRole('button', { name: 'Show the whole call' }).click();
  await shows(page.locator('.ask .arguments'), '...the end');
  expect(await page.locator('img').count()).toBe(0);
});

it('right-to-left text does not move an amount to another argument', async () => {
  const { page, visit } = await open(paymentScene('{"א":1,"ב":9000,"ג":2}'));
  await visit();
  await shows(page.locator('.arguments'), '9000');
  const lefts = await page.evaluate<number[]>(`(() => {
    const [walker, lefts] = [document.createTreeWalker(document.querySelector('.arguments'), 4), []];
    while (walker.nextNode())
      for (let at = 0; at < walker.currentNode.length; at++) {
        const range = new Range();
        range.setStart(walker.currentNode, at);
        range.setEnd(walker.currentNode, at + 1);
        lefts.push(range.getBoundingClientRect().left);
      }
    return lefts;
  })()`);
  expect(lefts).toEqual(lefts.toSorted((a, b) => a - b));
});

it('a request without arguments says that they are unknown', async () => {
  const { page, visit } = await open(paymentScene(''));
  await visit();
  await shows(page.locator('.asks'), /The arguments of this call are not available.* Deny Allow$/);
});

it('offers to remember an approval, names the addresses on the button, and lists it with Withdraw', async () => {
  const scene = paymentScene('{}');
  const addresses = ['github.com/acme', `${'long'.repeat(15)}@acme.org`];
  const approvals = scene.approvals.map((each) => ({ ...each, session: 'one', repeatKey: 'k', addresses }));
  const { page, visit } = await open({ ...scene, approvals }, { viewport: PHONE });
  await visit();
  await shows(page.locator('.asks'), 'for the rest of the session');
  expect(await flawsOf(page)).toEqual([]);
  await page.getByRole('button', { name: /^Allow github.com\/acme, .* in all sessions/ }).click();
  await shows(page.locator('body'), /Allowed github.com\/acme, .* in all sessions of payer/);
  await visit('?view=activity');
  await shows(page.locator('.list'), /Remembered approvals.*allowed github.com\/acme, .* Withdraw/s);
  expect(await flawsOf(page)).toEqual([]);
  await page.getByRole('button', { name: /^Withdraw: allowed github.com/ }).click();
  await shows(page.locator('.message'), 'Withdrew the approval.');
  await page.getByText('Remembered approvals').waitFor({ state: 'detached' });
});

it('finds one of 500 requests by the link of its notice, or by its user', async () => {
  const scene = paymentScene('{}');
  const approvals = scene.approvals.flatMap((each) =>
    Array.from({ length: 500 }, (_, at) => ({
      ...each,
      id: `r${at}x`,
      user: `user-${at}`,
      shown: `{"order":${at}}`,
      isDeferred: true as const,
    })),
  );
  const { page, visit } = await open({ ...scene, approvals }, { viewport: PHONE });
  await visit('?request=r321x');
  await shows(page.locator('.blocked'), /for user user-321, and can do so once.*"order":321/s);
  await shows(page.locator('.requests'), 'Showing 1 of 500 open approval requests.');
  await page.getByLabel('Find a request').fill('USER-499');
  await shows(page.locator('.blocked'), '"order":499');
  await page.getByLabel('Find a request').fill('');
  await shows(page.locator('.requests'), 'Showing 12 of 500 open approval requests.');
  expect(await flawsOf(page)).toEqual([]);
});
