// `onLimit: {action: Ask}` through real sidecars.

import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { call } from '../../control/controlled.ts';
import { type Governed, policyOf } from '../../governed.ts';
import { HASTY, PATIENT, startAsking, startFleet, untilParked } from './world.ts';

function budget(limit: number, rest = ''): string {
  const calls = `{name: calls, per: [user], unit: Requests, budget: {limit: ${limit}, period: Total}, onLimit: {action: Ask}}`;
  return policyOf([calls], rest);
}

async function reasonOf(governed: Governed, headers: Record<string, string> = PATIENT): Promise<string> {
  return (await call(governed, headers)).headers.get('flyball-reason') ?? 'served';
}

async function startUsedUp(rest = '') {
  const asking = await startAsking({ policies: budget(1, rest) });
  await call(asking);
  return asking;
}

const messages = [{ role: 'user' as const, content: 'Go on.' }];

describe('an exhausted budget that asks for a top-up', () => {
  useVirtualTime();

  it('the official SDKs wait on one approval request and continue once it is approved', async () => {
    const asking = await startUsedUp();
    const { openaiBaseUrl, anthropicBaseUrl, geminiBaseUrl: baseUrl, person } = asking;
    const apiKey = 'key';
    const answers = Promise.all([
      new OpenAI({ baseURL: openaiBaseUrl, apiKey }).chat.completions.create({
        model: 'gpt-4o-mini',
        messages,
      }),
      new Anthropic({ baseURL: anthropicBaseUrl, apiKey }).messages
        .stream({ model: 'claude-haiku-4-5', max_tokens: 99, messages })
        .finalText(),
      new GoogleGenAI({ apiKey, httpOptions: { baseUrl } }).models.generateContent({
        model: 'gemini-2.5-flash',
        contents: 'Go on.',
      }),
    ]);
    await untilParked(asking, 3);
    expect(await person.list()).toMatchObject([{ what: 'more of the budget calls for user unknown' }]);
    await person.answerNext(true, '3');
    await answers;
    expect(await reasonOf(asking, HASTY)).toBe('APPROVAL_PENDING');
  });

  it('an approval adds a quarter of the budget, only for the key that requested it', async () => {
    const asking = await startAsking({ policies: budget(8) });
    const spend = async (user: string): Promise<number> => {
      let calls = 0;
      while ((await reasonOf(asking, { ...HASTY, 'flyball-user': user })) === 'served') calls += 1;
      return calls;
    };
    expect([await spend('ann'), await spend('eve')]).toEqual([8, 8]);
    await asking.person.answerNext(true);
    expect([await spend('eve'), await spend('ann')]).toEqual([0, 2]);
  });

  it('after a rejection, the budget denies calls without requesting approval again', async () => {
    const asking = await startUsedUp();
    const waiting = call(asking, PATIENT);
    const { id } = await asking.person.answerNext(false);
    expect((await waiting).body).toContain(`An approver denied a top-up (approval request ${id})`);
    expect([await reasonOf(asking), await asking.person.list()]).toMatchObject([
      'BUDGET_EXHAUSTED',
      [{ id }],
    ]);
  });

  it('a call that awaits approval continues without a verdict if the limit is raised', async () => {
    const asking = await startUsedUp();
    const waiting = reasonOf(asking);
    await asking.person.next();
    asking.change(budget(2));
    expect(await waiting).toBe('served');
  });

  it.each([
    ['in Shadow mode', budget(1, '  mode: Shadow\n'), 'served'],
    [
      'without Ask',
      budget(1).replace(
        'Ask}}',
        'Hold}}\n  - {name: b, unit: Requests, budget: {limit: 9, period: Total}, onLimit: {action: Ask}}',
      ),
      'BUDGET_EXHAUSTED',
    ],
  ])('no approval is requested for a budget %s', async (_what, policies, reason) => {
    const asking = await startAsking({ policies });
    await call(asking);
    expect([await reasonOf(asking), await asking.person.list()]).toEqual([reason, []]);
  });

  it('under a control plane, two sidecars share one approval request and its top-up', async () => {
    const { sidecars, person } = await startFleet(budget(1));
    const served = async (sidecar: Governed) => {
      expect(await reasonOf(sidecar)).toBe('served');
    };
    await served(sidecars[0]);
    await settled();
    const waiting = Promise.all(sidecars.map(served));
    await settled();
    await Promise.all(sidecars.map((sidecar) => untilParked(sidecar, 1)));
    const request = await person.next();
    expect(await person.list()).toEqual([request]);
    await person.answer(request.id, true, '2');
    await waiting;
    await settled();
    const next = await reasonOf(sidecars[1], HASTY);
    expect(next).toBe('APPROVAL_PENDING');
  });
});

// In real time, because the SDK waits with its own timer.
it('an SDK retries after its hold expires and is served after approval', async () => {
  const asking = await startUsedUp();
  const statuses: number[] = [];
  const fetchAndAnswer: typeof fetch = async (...sent) => {
    const response = await fetch(...sent);
    if (statuses.push(response.status) === 1) await asking.person.answerNext(true);
    return response;
  };
  const client = new OpenAI({
    baseURL: asking.openaiBaseUrl,
    apiKey: 'key',
    defaultHeaders: HASTY,
    fetch: fetchAndAnswer,
  });
  await client.chat.completions.create({ model: 'gpt-4o-mini', messages });
  expect(statuses).toEqual([429, 200]);
});
