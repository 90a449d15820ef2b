// Which calls an adaptive limit slows, when only one model, tool or caller is in trouble.

import { describe, expect, it } from 'vitest';
import type { Call } from '../../../core/call/call.ts';
import { AdaptiveProcess, planOf } from './adaptive-process.ts';
import { createWorld } from './scenarios.ts';

type Answer = { readonly status: number; readonly retryAfterMs?: number };

const OK = { status: 200 };
const DAY = { status: 429, retryAfterMs: 86_400_000 };

/** `send` makes a call every `everyMs`, and counts the calls, and those that reach the upstream. */
function start(per: string) {
  const world = createWorld(1);
  const limit = `{name: calls, match: {upstreams: [openai]}, per: [${per}], unit: Requests, rates: [{limit: 50, window: 1s}], onLimit: {action: Deny}}`;
  const process = new AdaptiveProcess(
    world,
    planOf(`{limits: [${limit}], adaptive: {targets: [{upstreams: [openai]}]}}`),
  );
  const { agenda } = world;
  const send = (everyMs: number, callOf: (at: number) => Partial<Call>, answer: Answer, fromMs = 1) => {
    const counts = { calls: 0, sent: 0 };
    const next = (): void => {
      process.call(
        callOf(counts.calls++),
        {
          visits: [],
          take: (done) => {
            counts.sent += 1;
            agenda.at(agenda.nowMs + 5, () => done({ retryAfterMs: 0, limits: [], ...answer }));
          },
        },
        () => undefined,
        'the key of all callers',
      );
      agenda.at(agenda.nowMs + everyMs, next);
    };
    agenda.at(fromMs, next);
    return counts;
  };
  return { process, send, run: (ms: number) => agenda.run(ms) };
}

describe.each<[string, Answer]>([
  ['asks for a wait', { status: 429, retryAfterMs: 25_000 }],
  ['is unavailable for a while', { status: 503, retryAfterMs: 25_000 }],
  ['is overloaded', { status: 529 }],
])('an upstream that %s', (_, answer) => {
  it.each(['model', 'tool', 'user, model', 'upstream, tool'])(
    'slows only the failing models or tools under per: [%s]',
    (per) => {
      const { send, run } = start(per);
      const failing = ['a', 'b', 'c'].map((name) => send(50, () => ({ model: name, tool: name }), answer));
      const healthy = send(50, () => ({ model: 'ok', tool: 'ok' }), OK, 2_000);
      run(20_000);
      expect(healthy.sent).toBe(healthy.calls);
      for (const { sent, calls } of failing) expect(sent).toBeLessThan(calls / 4);
    },
  );

  it.each([
    ['user', 10],
    ['session', 10],
    ['tool', 10],
    ['model', 100],
  ] as const)('is noticed although each %s calls only once (every %i ms)', (part, everyMs) => {
    const { process, send, run } = start(part);
    const all = send(everyMs, (at) => ({ [part]: `key-${at}` }), answer);
    run(60_000);
    expect(all.sent).toBeLessThan(all.calls / 3);
    expect(process.adaptive.adaptations.length).toBeLessThan(200);
  });
});

describe('a call that the upstream always refuses', () => {
  it.each<{ who: string; caller: Partial<Call>; per?: string; answer?: Answer; fromMs?: number }>([
    { who: 'another agent', caller: { agent: 'big' } },
    { who: 'an agent that starts later', caller: { agent: 'big' }, fromMs: 0 },
    { who: 'another user', caller: { user: 'big' } },
    { who: 'another user of that model', caller: { user: 'big' }, per: 'model' },
    { who: 'another session, if the limit counts sessions', caller: { session: 'big' }, per: 'session' },
    { who: 'another agent, without a stated wait', caller: { agent: 'big' }, answer: { status: 429 } },
    { who: 'another user, with status 500', caller: { user: 'big' }, per: 'user', answer: { status: 500 } },
  ])('slows only its own caller, and not $who', ({ caller, per = '', answer = DAY, fromMs = 1_000 }) => {
    const { send, run } = start(per);
    const oversized = send(50, () => caller, answer, fromMs + 1);
    const other = send(100, () => ({}), OK, 1_020 - fromMs);
    run(70_000);
    expect(other.sent).toBe(other.calls);
    expect(oversized.sent).toBeLessThan(oversized.calls / 4);
  });

  it('pauses the others at most once if two callers repeat it', () => {
    const { send, run } = start('');
    for (const agent of ['big', 'bigger']) send(50, () => ({ agent }), DAY);
    const other = send(500, () => ({}), OK, 31_000);
    run(130_000);
    expect(other.sent).toBe(other.calls);
  });
});

it('a wait pauses all callers once a second caller is told to wait too', () => {
  const { send, run } = start('');
  const callers = ['a', 'b', 'c', 'd'].map((agent, at) =>
    send(100, () => ({ agent }), { status: 429, retryAfterMs: 20_000 }, 1 + 20 * at),
  );
  run(19_000);
  expect(callers.map(({ sent }) => sent)).toEqual([1, 1, 0, 0]);
});

it.each([
  ['alone', undefined],
  ['while another caller is served', 100],
])('a wait pauses a caller that cannot be tracked separately, and that fails %s', (_, servedEveryMs) => {
  const { send, run } = start('');
  const once = Number.MAX_SAFE_INTEGER / 2;
  for (let at = 0; at < 32; at++)
    send(once, () => ({ agent: `early-${at}` }), { status: 429, retryAfterMs: 1 }, 1 + 1_000 * at);
  if (servedEveryMs !== undefined) send(servedEveryMs, () => ({}), OK);
  const late = send(100, () => ({ agent: 'late' }), { status: 429, retryAfterMs: 20_000 }, 40_000);
  run(55_000);
  expect(late.sent).toBe(1);
});

it('a model is tracked separately again once the models that filled the table are idle', () => {
  const { process, send, run } = start('model');
  const once = Number.MAX_SAFE_INTEGER / 2;
  for (let at = 0; at < 1_000; at++) send(once, () => ({ model: `invented-${at}` }), OK, 1 + 20 * at);
  send(100, () => ({ model: 'failing' }), DAY, 100_000);
  const healthy = send(100, () => ({ model: 'healthy' }), OK, 101_000);
  run(110_000);
  expect(healthy.sent).toBe(healthy.calls);
  expect(process.adaptive.adaptations.length).toBeLessThan(200);
});
