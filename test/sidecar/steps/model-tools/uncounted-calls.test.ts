// Programs that may call a tool more often than the sidecar can count.

import { describe, expect, it } from 'vitest';
import { call, inTurn, say } from '../../../../examples/provider/script/script.ts';
import { settled, useVirtualTime } from '../../../time/virtual-time.ts';
import { readUsed } from '../../front-ends/http/books.ts';
import { policyOf } from '../../governed.ts';
import { ask, PLAIN, start, startScripted } from './forms.ts';

useVirtualTime();

const MAILS = '{name: mails, match: {tools: [mail]}, unit: ToolCalls, budget: {limit: 3, period: Total}}';
const DOLLARS = '{name: dollars, unit: USD, budget: {limit: "9.00", period: Total}}';
const APPROVAL = '  requireApproval: [{tools: [mail]}]\n';
const ALLOW = '  uncountedToolCalls: Allow\n';
const SHADOW = '  mode: Shadow\n';
const LOOP = 'for (const a of b) await tools.mail({ to: "ann", n: 1 })';

const CODEX = {
  name: 'Codex',
  tool: { type: 'custom', name: 'exec' },
  toCall: (code: string) => call('exec', code),
};
const OPENCLAW = {
  name: 'OpenClaw',
  tool: { type: 'function', name: 'exec', description: 'Run JavaScript in OpenClaw code mode.' },
  toCall: (code: string) => call('exec', { code: code.replaceAll('tools.', '') }),
};

async function run({ tool, toCall }: typeof CODEX, policies: string, code: string) {
  const reasons: unknown[] = [];
  const governed = await start({
    parts: { onDecided: ({ denial, shadow }) => reasons.push((denial ?? shadow)?.reason) },
    policies,
    provider: { script: inTurn([toCall(`${code} // §`)], [say('Done.')]) },
  });
  const body = JSON.stringify({ ...PLAIN.responses.body, tools: [tool] });
  const text = await ask(governed, PLAIN.responses, {}, { body, headers: { 'user-agent': 'node' } });
  await settled();
  return {
    isPassed: text.includes('§'),
    toModel: JSON.stringify(governed.provider.exchanges[1]?.conversation),
    used: await readUsed(governed),
    isRecorded: reasons.includes('COST_NOT_BOUNDED'),
  };
}

describe.each([CODEX, OPENCLAW])('a program of $name', (agent) => {
  it.each([
    LOOP,
    'await Promise.all([1, 2].map((to) => tools.mail({ to })))',
    'await tools.mail({}); const send = tools.mail; send({}); send({})',
  ])('is withheld with advice, and charged nowhere, if it may repeat a limited call: %s', async (code) => {
    const { toModel, ...outcome } = await run(agent, policyOf([MAILS]), code);
    expect(outcome).toMatchObject({ isPassed: false, used: { mails: 0 } });
    expect(toModel).toMatch(/Call it directly instead.*Do not repeat it unchanged/);
  });

  it('counts each direct call, beside loops that call no limited tool', async () => {
    const code = 'for (const a of await tools.mail({})) await tools.read({ a })\nawait tools.mail({})';
    expect(await run(agent, policyOf([MAILS]), code)).toMatchObject({ isPassed: true, used: { mails: 2 } });
  });

  it.each([
    ['a dollar budget', policyOf([DOLLARS], '  governAgentTools: All\n  restrictedTools: [other]\n')],
    [
      'a limit on other arguments',
      policyOf([MAILS.replace('[mail]', `[mail], when: 'call.args.to == "bob"'`)]),
    ],
    ['uncountedToolCalls: Allow', policyOf([MAILS], ALLOW)],
  ])('may have a loop under %s', async (_, policies) => {
    expect(await run(agent, policies, LOOP)).toMatchObject({ isPassed: true, isRecorded: false });
  });

  it.each([
    ['a limit', [MAILS], ''],
    ['a sum', [MAILS.replace('ToolCalls', 'ArgumentSum, argument: "n"')], ''],
    ['requireApproval', [DOLLARS], APPROVAL],
  ])(
    'cannot loop under %s, whatever another policy allows, except in Shadow mode',
    async (_, limits, rest) => {
      const lenient = policyOf(limits, rest + ALLOW).replace('name: test', 'name: lenient');
      expect(await run(agent, `${lenient}---\n${policyOf(limits, rest)}`, LOOP)).toMatchObject({
        isPassed: false,
        isRecorded: true,
      });
      expect(await run(agent, policyOf(limits, rest + SHADOW), LOOP)).toMatchObject({
        isPassed: true,
        isRecorded: true,
      });
    },
  );

  it('waits for one approval of a loop with uncountedToolCalls: Allow', async () => {
    expect((await run(agent, policyOf([DOLLARS], APPROVAL + ALLOW), LOOP)).toModel).toContain(
      'APPROVAL_PENDING',
    );
  });
});

it.each([
  ['a tool limit', false, true, policyOf([MAILS])],
  ['Shadow mode', true, true, policyOf([MAILS], SHADOW)],
  ['uncountedToolCalls: Allow', true, false, policyOf([MAILS], ALLOW)],
  ['a dollar budget', true, false, policyOf([DOLLARS])],
])(
  'a Codex program that computes the name of a tool, under %s (passed: %s, recorded: %s)',
  async (_, isPassed, isRecorded, policies) => {
    expect(await run(CODEX, policies, 'await tools[ALL_TOOLS[0].name]({})')).toMatchObject({
      isPassed,
      isRecorded,
    });
  },
);

it('counts each call of a loop that the provider runs', async () => {
  const governed = await startScripted(policyOf([MAILS]));
  const caller = { type: 'program', caller_id: 'p' };
  const calls = ['a', 'b', 'c', 'd'].map((call_id) => ({
    type: 'function_call',
    name: 'mail',
    arguments: '{}',
    call_id,
    caller,
  }));
  const output = [{ type: 'program', call_id: 'p', code: LOOP }, ...calls];
  const [text] = await Promise.all([
    ask(governed, PLAIN.responses),
    governed.answer({ status: 'completed', output }),
  ]);
  expect(text.match(/(?<="call_id":")\w/g)).toEqual(['p', 'a', 'b', 'c']);
});
