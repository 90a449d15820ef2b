// One action is approved and counted once, although a framework fills in its default arguments.

import { expect, it } from 'vitest';
import { call, inTurn } from '../../../../examples/provider/script/script.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { ask, FORMS, PLAIN } from '../model-tools/forms.ts';
import { HASTY, PATIENT, pay, payments, startAsking } from './world.ts';

useVirtualTime();

const schema = {
  type: 'object',
  properties: { amount: { type: 'number' }, reason: { type: 'string', default: 'goodwill' } },
};
const name = 'make_payment';
const TOOLS = {
  anthropic: [{ name, input_schema: schema }],
  chat: [{ type: 'function', function: { name, parameters: schema } }],
  responses: [{ type: 'function', name, parameters: schema }],
  gemini: [{ functionDeclarations: [{ name, parameters: schema }] }],
};

const SUM =
  '{name: paid, match: {tools: [make_payment]}, per: [user], unit: ArgumentSum, argument: amount, budget: {limit: 1200, period: Day}}';

const startPaying = (amount: number) =>
  startAsking({ policies: payments([SUM]), provider: { script: inTurn([call(name, { amount })]) } });

it.each(FORMS)(
  '$name: two payments need two approvals, and fit a sum of twice their amount',
  async (form) => {
    const asking = await startPaying(600);
    // The second request finds its tools in the cache.
    for (const _ of ['read', 'cached']) {
      const response = ask(asking, form, { tools: TOOLS[form.api] }, { headers: PATIENT });
      await asking.person.answerNext(true);
      await response;
      expect(await pay(asking, { amount: 600, reason: 'goodwill' }, { headers: HASTY })).toBe('paid');
    }
    expect(await pay(asking, { amount: 1 })).toBe('BUDGET_EXHAUSTED');
  },
);

it('any other added argument needs a new approval', async () => {
  const asking = await startPaying(600);
  const response = ask(asking, PLAIN.chat, { tools: TOOLS.chat }, { headers: PATIENT });
  await asking.person.answerNext(true);
  await response;
  for (const added of [{ reason: 'damaged' }, { to: 'eve' }, { reason: 'goodwill', to: 'eve' }])
    expect(await pay(asking, { amount: 600, ...added }, { headers: HASTY })).toBe('APPROVAL_PENDING');
});

it('users who make the same call are each counted once, in any order', async () => {
  const asking = await startPaying(100);
  const as = (user: string) => ({ headers: { 'flyball-user': user } });
  for (let round = 0; round < 12; round++) {
    for (const user of ['ann', 'bob']) await ask(asking, PLAIN.chat, { tools: TOOLS.chat }, as(user));
    for (const user of ['bob', 'ann']) expect(await pay(asking, { amount: 100 }, as(user))).toBe('paid');
  }
});
