// Who sees the arguments of a tool call that waits for approval.

import { expect, it } from 'vitest';
import type { AgentReply } from '../../../core/page/page-api.ts';
import { requestOf } from '../../core/page/samples.ts';
import { startPage } from './page-world.ts';

const paymentIn = (namespace: string, shown = `{"amount":500,"to":"payee of ${namespace}"}`) =>
  requestOf(`payer-${namespace}`, { namespace, what: 'pay at bank', digest: 'd', shown, budget: undefined });

it('shows the arguments to exactly those who may read the namespace, like the approvals command', async () => {
  const { as } = await startPage({ approvals: [paymentIn('a'), paymentIn('b')] });
  const seenBy = async (viewer: string): Promise<string[]> => {
    const page = as(viewer);
    for (const path of ['overview', 'agents/payer-a', 'agents/payer-b', 'overview?namespace=b', 'activity'])
      await page.send(path);
    return [...new Set(page.texts.join().match(/payee of \w/g))].sort();
  };
  expect(await seenBy('root')).toEqual(['payee of a', 'payee of b']);
  expect(await seenBy('rita')).toEqual(['payee of a', 'payee of b']);
  expect(await seenBy('ann')).toEqual(['payee of a']);
  expect([await seenBy('otto'), await seenBy('not signed in')]).toEqual([[], []]);
});

it('shows the tool and the user, and escapes invisible characters that the sidecar did not escape', async () => {
  const { root } = await startPage({ approvals: [paymentIn('a', '{"to":"\u202eEMCA\n"}')] });
  expect((await root.send<AgentReply>('agents/payer-a')).blocked).toMatchObject({
    sentence: 'The agent wants to call pay at bank for user ann. Its run is waiting for approval.',
    toolArguments: '{"to":"\\u{202e}EMCA\\u{a}"}',
  });
});

it('shows the whole call only to those who may read its namespace', async () => {
  const [own, other] = [paymentIn('a'), paymentIn('b')];
  const page = (await startPage({ approvals: [own, other] })).as('ann');
  for (const { id } of [own, other]) await page.send(`calls/${id}`);
  expect(page.texts.join().match(/the whole call of [^"]+/g)).toEqual([`the whole call of ${own.id}`]);
});
