// A turn ends at its first terminal event. Later upstream events for it must not be attributed to another turn.

import { describe, expect, it } from 'vitest';
import { policyOf } from '../../governed.ts';
import { readUsed, untilNothingOpen } from '../http/books.ts';
import { CREATE, connect, type Event, RESPONSES, startWorld, TOKENS } from './world.ts';

const REALTIME = '/openai/v1/realtime?model=gpt-realtime';
const USAGE = { input_tokens: 1_000, output_tokens: 100, total_tokens: 1_100 };
const CALL = { type: 'function_call', id: 'fc', call_id: 'c', name: 'delete_file', arguments: '"secret"' };
const ERROR = { type: 'error', error: { code: 'server_error' } };

const created = (id: string) => ({ type: 'response.created', response: { id, status: 'in_progress' } });
const last = (id: string, type: string, more = {}) => ({
  type: `response.${type}`,
  sequence_number: 7,
  response: { id, usage: USAGE, ...more },
});
const completed = (id: string, more = {}) => last(id, 'completed', { status: 'completed', ...more });
const done = (id: string, more = {}) => last(id, 'done', { status: 'completed', ...more });

/** The upstream responds to each `response.create` with the next list of events. */
async function play(path: string, ...turns: Event[][]) {
  const world = await startWorld({ policies: policyOf([TOKENS], '  restrictedTools: [delete_file]\n') });
  world.sockets.serve = (socket) =>
    socket.on('message', (message) => {
      if (JSON.parse(String(message)).type !== 'response.create') return;
      for (const event of turns.shift() ?? []) socket.send(JSON.stringify(event));
    });
  const agent = await connect(world, path);
  const turn = (end?: RegExp): Promise<Event[]> => {
    agent.send(CREATE);
    return agent.upTo(end);
  };
  const tokens = async (): Promise<number | undefined> => {
    await untilNothingOpen(world);
    return (await readUsed(world)).tokens;
  };
  return { agent, turn, tokens };
}

describe('on a Responses WebSocket', () => {
  it.each([
    last('a', 'done'),
    done('a'),
    last('a', 'cancelled', { status: 'cancelled' }),
    last('a', 'incomplete', { status: 'incomplete' }),
    last('a', 'failed', { status: 'failed' }),
    { type: 'response.error', status: 500, error: {} },
  ])('a $type event ends the turn', async (end) => {
    const { turn } = await play(RESPONSES, [created('a'), end], [created('b'), completed('b')]);
    expect(await turn(new RegExp(end.type))).toEqual([created('a'), end]);
    expect(await turn()).toEqual([created('b'), completed('b')]);
  });

  const NAMED = [last('a', 'done'), completed('a', { output: [CALL] }), { ...ERROR, response_id: 'a' }];
  const UNNAMED = [
    { type: 'response.done' },
    { type: 'response.output_text.delta', item_id: 'msg', delta: 'late' },
    { type: 'response.output_item.done', output_index: 0, item: CALL },
    { ...ERROR, sequence_number: 8 },
  ];
  const [first, second]: [Event[], Event[]] = [
    [created('a'), completed('a')],
    [created('b'), completed('b')],
  ];
  it.each([
    ...[...NAMED, ...UNNAMED].flatMap((late) => [
      { late, when: 'at once', turns: [[...first, late], second] },
      { late, when: 'after the next call was sent', turns: [first, [late, ...second]] },
    ]),
    ...NAMED.map((late) => ({
      late,
      when: 'in the next turn',
      turns: [first, second.toSpliced(1, 0, late)],
    })),
  ])('a late $late.type event is neither forwarded nor counted if it arrives $when', async ({ turns }) => {
    const { turn, tokens } = await play(RESPONSES, ...turns);
    expect([await turn(), await turn()]).toEqual([first, second]);
    expect(await tokens()).toBe(2_200);
  });

  it.each([
    [[ERROR]],
    [[{ ...ERROR, status: 429, sequence_number: 8 }]],
    [[last('b', 'failed', { status: 'failed' })]],
    [[{ type: 'response.metadata' }, ...second]],
    [first],
  ])('events of the next turn are not mistaken for late events: %j', async (next) => {
    const { turn } = await play(RESPONSES, first, next);
    expect([await turn(), await turn()]).toEqual([first, next]);
  });

  it('a late event does not end the follow-up request sent after a withheld tool call', async () => {
    const output = [CALL];
    const { agent, turn, tokens } = await play(
      RESPONSES,
      [created('a'), completed('a', { output })],
      [done('a', { output }), ...second],
    );
    expect((await turn()).at(-1)?.type).toBe('response.completed');
    expect(agent.texts.join()).not.toContain('secret');
    expect(await tokens()).toBe(2_200);
  });
});

describe('in a realtime session', () => {
  it.each([
    done('a', { output: [CALL] }),
    { type: 'response.function_call_arguments.delta', response_id: 'a', item_id: 'fc', delta: 'secret' },
    { type: 'response.output_item.done', response_id: 'a', item: CALL },
    { type: 'conversation.item.done', item: CALL },
  ])('a late $type event for a denied call is dropped without blocking other events', async (late) => {
    const { agent, turn, tokens } = await play(
      REALTIME,
      [created('a'), done('a', { output: [CALL] })],
      [created('b'), late, done('b')],
    );
    await turn();
    expect(await agent.upTo()).toEqual([created('b'), done('b')]);
    expect(await tokens()).toBe(2_200);
  });

  it('a late delta is not charged to the next response', async () => {
    const late = { type: 'response.output_text.delta', response_id: 'a', delta: 'word '.repeat(50_000) };
    const tokensWith = async (...events: Event[]): Promise<number | undefined> => {
      const next = [created('b'), ...events, done('b', { usage: null })];
      const { turn, tokens } = await play(REALTIME, [created('a'), done('a')], next);
      await turn();
      expect(await turn()).toEqual(next);
      return tokens();
    };
    expect(await tokensWith(late)).toBe(await tokensWith());
  });
});
