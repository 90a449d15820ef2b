// Upstreams that disconnect, stall or send invalid data on a socket: the call is still charged, and the agent learns
// why.

import { once } from 'node:events';
import type { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import type { WebSocket } from 'ws';
import { policyOf } from '../../governed.ts';
import { until } from '../../until.ts';
import { readUsed, untilNothingOpen } from '../http/books.ts';
import { CREATE, connect, RESPONSES, refusalOf, startWorld } from './world.ts';

const REALTIME = '/openai/v1/realtime?model=gpt-realtime';
const CREATED = JSON.stringify({ type: 'response.created', response: { id: 'resp_1' } });

/** Sends one call to an upstream with this handler. */
async function ask(path: string, answer: (socket: WebSocket) => void, settings = {}) {
  const world = await startWorld({ settings });
  world.sockets.serve = (socket) => socket.on('message', () => answer(socket));
  const agent = await connect(world, path);
  agent.send(CREATE);
  return { world, agent };
}

describe.each([RESPONSES, REALTIME])('a WebSocket at %s', (path) => {
  it('closes with the cause if its upstream disconnects before starting the response', async () => {
    const { agent } = await ask(path, (socket) => socket.terminate());
    expect(await agent.closed).toEqual([
      1011,
      expect.stringMatching(/connection to the upstream was lost|upstream closed the connection/),
    ]);
  });

  it('closes with the cause and charges the call if its upstream disconnects mid-response', async () => {
    const { world, agent } = await ask(path, (socket) => socket.send(CREATED, () => socket.terminate()));
    expect(await agent.closed).toEqual([
      1011,
      expect.stringMatching(/connection to the upstream was lost|upstream closed the connection/),
    ]);
    await untilNothingOpen(world);
    expect((await readUsed(world)).tokens).toBeGreaterThan(0);
  });

  it('closes with the cause if its upstream stalls', async () => {
    const settings = { streamTimeout: 50, upstreamTimeout: 3_000 };
    const { agent } = await ask(path, (socket) => socket.send(CREATED), settings);
    expect(await agent.closed).toEqual([1011, expect.stringContaining('in time')]);
  });

  it('closes with the cause if a message is too large', async () => {
    const agent = await connect(await startWorld({ settings: { maxBody: 1_024 } }), path);
    agent.send({ ...CREATE, input: 'a'.repeat(2_000) });
    expect(await agent.closed).toEqual([1009, expect.stringContaining('--max-body')]);
  });
});

describe.each(['openai', 'groq'])('a call through a gateway that serves the %s API', (api) => {
  it.each(['agent', 'upstream'])('keeps its strict reservation if the %s closes the socket', async (side) => {
    const { provider, sockets } = await startWorld();
    const url = Object.assign(new URL(provider.openaiBaseUrl), { api });
    const world = await startWorld({
      policies: policyOf([
        '{name: output, unit: OutputTokens, reserve: Strict, budget: {limit: 1M, period: Total}}',
      ]),
      settings: { upstreams: new Map([['gateway', url]]) },
    });
    sockets.serve = (socket) =>
      socket.on('message', () => socket.send(CREATED, () => side === 'upstream' && socket.terminate()));
    const agent = await connect(world, '/upstream/gateway/v1/responses');
    agent.send({ ...CREATE, max_output_tokens: 100_000 });
    await agent.upTo(/created/);
    if (side === 'agent') agent.socket.terminate();
    await untilNothingOpen(world);
    expect((await readUsed(world)).output).toBe(100_000);
  });
});

it('events of any size that arrive together reach the agent in order, before the socket closes', async () => {
  const text = (length: number): string =>
    JSON.stringify({ type: 'response.output_text.delta', delta: 'é'.repeat(length) });
  const reply = JSON.stringify({ type: 'response.inject.created' });
  const events = [
    CREATED,
    text(1),
    reply,
    text(2),
    text(20_000),
    ...Array.from({ length: 300 }, (_, at) => text(at)),
  ];
  const { agent } = await ask(RESPONSES, (socket) => {
    for (const event of events) socket.send(event);
    socket.close(4_000, 'gone');
  });
  expect(await agent.closed).toEqual([4_000, 'gone']);
  expect(agent.texts).toEqual(events);
});

it('the error for one event reaches the agent even if the next event in the same read closes the socket', async () => {
  const agent = await connect(await startWorld({ settings: { maxBody: 1_024 } }));
  const { _socket: wire } = agent.socket as WebSocket & { _socket: Socket };
  wire.cork();
  agent.send({ type: 'response.unknown' });
  agent.send({ ...CREATE, input: 'a'.repeat(2_000) });
  wire.uncork();
  expect(await agent.closed).toEqual([1009, expect.stringContaining('--max-body')]);
  expect(agent.texts).toEqual([expect.stringContaining('event type is unknown')]);
});

it('a slow agent still receives the last event after the upstream closes the socket', async () => {
  const world = await startWorld();
  const last = JSON.stringify({ type: 'response.completed', response: { id: 'a'.repeat(16e6) } });
  world.sockets.serve = (socket) =>
    socket.on('message', () => {
      socket.send(last);
      socket.close(1_000);
    });
  const [slow, gone] = [await connect(world), await connect(world)];
  slow.socket.pause();
  slow.send(CREATE);
  await until(
    () => world.sockets.open,
    (open) => open === 1,
  );
  await untilNothingOpen(world);
  // This agent never completes the close handshake, so its connection ends only once the slow agent's close is also
  // overdue.
  const { _socket: connection } = gone.socket as unknown as { _socket: Socket };
  connection.removeAllListeners('data');
  gone.send({ ...CREATE, input: 'Hi.' });
  await once(connection.resume(), 'close');
  slow.socket.resume();
  expect((await slow.closed)[0]).toBe(1_000);
  expect(slow.texts.map(({ length }) => length)).toEqual([last.length]);
}, 30_000);

it.each([-1_000, null, 'many', 1e30, undefined])(
  'a realtime response is charged its estimate if its token counts are %s',
  async (count) => {
    const response = {
      id: 'resp_1',
      status: 'completed',
      usage: { input_tokens: count, output_tokens: count },
    };
    const { world, agent } = await ask(REALTIME, (socket) => {
      socket.send(CREATED);
      socket.send(JSON.stringify({ type: 'response.done', response }));
    });
    await agent.last();
    await untilNothingOpen(world);
    const { tokens } = await readUsed(world);
    expect(tokens).toBeGreaterThan(0);
    expect(tokens).toBeLessThan(100_000);
  },
);

it.each([
  ['', '?model='],
  ['?model=gpt-5-mini', 'price for audio'],
])('an unmeterable session at /realtime%s is rejected with a hint', async (query, fix) => {
  expect((await refusalOf(await startWorld(), `/openai/v1/realtime${query}`)).body).toContain(fix);
});

it("when a new policy ends a realtime session, the denial is recorded under the session's model", async () => {
  const world = await startWorld();
  const agent = await connect(world, REALTIME);
  world.change(policyOf(['{name: none, unit: Concurrency, max: 0}']));
  await agent.closed;
  expect(world.sidecar.usage()).toMatchObject([{ subject: 'gpt-realtime', refused: 1 }]);
});
