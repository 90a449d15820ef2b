// Features that need the full conversation or a response's tool calls, although the agent sends only new items.

import { describe, expect, it } from 'vitest';
import { call, inTurn, say, think } from '../../../../examples/provider/script/script.ts';
import { BodyMemory } from '../../../../sidecar/front-ends/http/body-memory.ts';
import { Conversations } from '../../../../sidecar/front-ends/websocket/responses/conversations.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { PERSON, payments, personAt } from '../../steps/approvals/world.ts';
import { watching } from '../../steps/runaways/loops.ts';
import { CREATE, connect, type Event, startWorld, TOKENS } from './world.ts';

useVirtualTime();

const UNSTORED = { ...CREATE, store: false };
const RESTRICTED = policyOf([TOKENS], '  restrictedTools: [delete_file]\n');
const DELETE = call('delete_file', { path: 'a' });

/** Builds the event that an agent sends after running the tools in this response. */
function nextEvent({ response }: Event, more: object = {}): object {
  const results = response.output
    .filter(({ type }: Event) => type === 'function_call')
    .map(({ call_id }: Event) => ({ type: 'function_call_output', call_id, output: 'no new output' }));
  const input = results.length > 0 ? results : 'And now?';
  return { ...UNSTORED, previous_response_id: response.id, input, ...more };
}

describe.each([
  ['with encrypted reasoning', { include: ['reasoning.encrypted_content'] }],
  ['in a named lane', { stream_id: 'main' }],
])('a restricted tool call %s', (_name, more) => {
  it.each([
    ['alone', [think('Hm.'), DELETE]],
    ['alongside another call', [DELETE, call('read_file', { path: 'a' })]],
  ])(
    'is withheld from the agent and explained to the model in every later turn: %s',
    async (_how, answer) => {
      const world = await startWorld({
        policies: RESTRICTED,
        provider: { script: inTurn(answer, [say('Done.')]) },
      });
      const agent = await connect(world);
      let last = await agent.ask({ ...UNSTORED, ...more });
      for (let turn = 0; turn < 2; turn++) last = await agent.ask(nextEvent(last, more));
      expect(last.type).toBe('response.completed');
      expect(agent.texts.join()).not.toContain('"name":"delete_file"');
      expect(new Set(agent.texts.map((text) => JSON.parse(text).stream_id)).size).toBe(1);
      expect(world.provider.problems()).toEqual([]);
      for (const { conversation } of world.provider.exchanges.slice(1))
        expect(
          conversation.entries.filter((entry) => JSON.stringify(entry).includes('was not run:')),
        ).toHaveLength(1);
    },
  );
});

describe('on a WebSocket', () => {
  it('an allowed tool call is forwarded byte for byte, and a rule added later withholds the next one', async () => {
    const policies = policyOf([TOKENS], '  restrictedTools: [send_mail]\n');
    const world = await startWorld({
      policies,
      provider: { script: inTurn([DELETE], [DELETE], [say('Done.')]) },
    });
    const agent = await connect(world);
    const first = await agent.ask(UNSTORED);
    expect(agent.texts).toEqual(world.sockets.sent);
    world.change(RESTRICTED);
    const { response } = await agent.ask(nextEvent(first));
    expect(response.output.map(({ type }: Event) => type)).toEqual(['message', 'message']);
    expect(world.provider.problems()).toEqual([]);
  });

  it.each([
    [true, 'function_call'],
    [false, 'message'],
  ])('a tool call waits for approval and follows the verdict: %s', async (isYes, type) => {
    const script = inTurn([call('make_payment', { amount: 500 })], [say('Done.')]);
    const world = await startWorld({ policies: payments(), provider: { script }, parts: PERSON });
    const agent = await connect(world, undefined, { 'x-stainless-timeout': '600' });
    agent.send(UNSTORED);
    await personAt(world.url).next();
    expect(agent.texts.join()).not.toContain('make_payment');
    await personAt(world.url).answerNext(isYes);
    expect((await agent.last()).response.output[0].type).toBe(type);
  });

  it('a budget switches the call to a cheaper model, and that model receives the full conversation', async () => {
    const cheaper = 'cheaperModels: [{fromSpentPercent: 1, replace: gpt-5, with: gpt-5-mini}]';
    const policies = policyOf([`{name: all, unit: USD, budget: {limit: "1.00", period: Total}, ${cheaper}}`]);
    const world = await startWorld({ policies, provider: { behaviour: { outputTokens: 1_500 } } });
    const agent = await connect(world);
    const first = await agent.ask({ ...UNSTORED, model: 'gpt-5' });
    const second = await agent.ask(nextEvent(first, { model: 'gpt-5' }));
    expect([first.response.model, second.response.model]).toEqual(['gpt-5', 'gpt-5-mini']);
    const sent = JSON.parse(world.sockets.received[1] ?? '');
    expect(sent).toMatchObject({ previous_response_id: null, input: { length: 3 } });
  });

  it('a loop is recognized as a runaway', async () => {
    const script = inTurn([call('process_log', { pid: 7 })]);
    const world = await startWorld({ policies: watching('Alert'), provider: { script } });
    const agent = await connect(world);
    let last = await agent.ask(UNSTORED);
    for (let turn = 0; turn < 40 && world.runaways.length === 0; turn++)
      last = await agent.ask(nextEvent(last));
    expect(world.runaways.join()).toContain('made no progress in 8 calls');
  });

  it('the mock provider, like the real one, retains only the latest unstored response', async () => {
    const world = await startWorld();
    const agent = await connect(world.provider, '/v1/responses');
    const first = await agent.ask(UNSTORED);
    await agent.ask(nextEvent(first));
    expect((await agent.ask(nextEvent(first))).error.code).toBe('previous_response_not_found');
  });
});

describe('retained conversations', () => {
  it('stay within their memory bound because the largest conversation is evicted', async () => {
    const conversations = new Conversations(60, new BodyMemory(100));
    const lanes = [{}, {}, {}, {}];
    for (const [at, bytes] of [50, 40, 40, 61].entries())
      conversations.store(
        lanes[at] ?? {},
        { id: '', items: Buffer.alloc(bytes), root: 'null', model: '' },
        () => ({ party: '', user: '', session: '' }),
      );
    await Promise.resolve();
    expect(lanes.map((lane) => conversations.of(lane) !== undefined)).toEqual([false, true, true, false]);
  });
});
