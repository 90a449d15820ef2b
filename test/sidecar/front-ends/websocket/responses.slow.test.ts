// Tests the Responses API over WebSocket, where each response.create event is governed like a POST request.

import { describe, expect, it, onTestFinished } from 'vitest';
import { ControlWorld } from '../../../operator/control-world.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { readiness } from '../../control/controlled.ts';
import { policyOf } from '../../governed.ts';
import { readGauges, readUsed, untilHeld, untilNothingOpen } from '../http/books.ts';
import { CREATE, connect, DOLLARS, RESPONSES, startWorld, TOKENS } from './world.ts';

const SLOT = '{name: slot, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
const STALLS = { 'x-provider-fault': 'stall:4' };

describe('a response.create event', () => {
  useVirtualTime();

  it('is forwarded byte for byte, as are its response events, even when it continues an earlier response', async () => {
    const world = await startWorld();
    const agent = await connect(world);
    const first = '{ "model":"gpt-5-mini",\n"input":"gr\\u00fcß",  "type":"response.create","store":false}';
    agent.socket.send(first);
    const { id } = (await agent.last()).response;
    const second = `{"type":"response.create", "model":"gpt-5-mini","previous_response_id": "${id}","input":"on"}`;
    agent.socket.send(second);
    expect((await agent.last()).type).toBe('response.completed');
    expect(world.sockets.received).toEqual([first, second]);
    expect(agent.texts).toEqual(world.sockets.sent);
  });

  it('is charged what the provider bills', async () => {
    const world = await startWorld({ provider: { behaviour: { cacheReadTokens: 2, outputTokens: 40 } } });
    const agent = await connect(world);
    const { response } = await agent.ask();
    await agent.ask({ ...CREATE, previous_response_id: response.id });
    await agent.ask({ ...CREATE, max_output_tokens: 16 });
    await untilNothingOpen(world);
    const billed = world.provider.meter.total();
    const [row] = world.sidecar.usage();
    expect(row).toMatchObject({
      upstream: 'openai',
      subject: 'gpt-5-mini',
      admitted: 3,
      outputTokens: 96,
      inputTokens: billed.inputTokens + billed.cacheReadTokens,
    });
    // The sidecar rounds up each call, but the mock rounds only the total.
    expect((await readUsed(world)).dollars).toBeGreaterThanOrEqual(billed.costMicros);
    expect((await readUsed(world)).dollars).toBeLessThan(billed.costMicros + 3);
  });

  it('has its price marked as guessed if its model is unknown', async () => {
    const world = await startWorld();
    await (await connect(world)).ask({ ...CREATE, model: 'gpt-99' });
    await untilNothingOpen(world);
    const [row] = world.sidecar.usage();
    expect(row?.guessedMicros).toBeGreaterThan(0);
    expect(row?.guessedMicros).toBe(row?.spendMicros);
  });

  it('is attributed to the agent in the path and the user in the handshake or event', async () => {
    const limit = '{name: once, per: [agent, user], unit: Requests, budget: {limit: 1, period: Total}}';
    const world = await startWorld({ policies: policyOf([limit]) });
    const ann = await connect(world, `/@coder${RESPONSES}`, { 'flyball-user': 'ann' });
    const other = await connect(world, `/@coder${RESPONSES}`);
    const types = [
      await ann.ask(),
      await other.ask({ ...CREATE, safety_identifier: 'bob' }),
      await other.ask({ ...CREATE, safety_identifier: 'ann' }),
    ].map(({ type }) => type);
    expect(types).toEqual(['response.completed', 'response.completed', 'error']);
    expect(world.sidecar.usage()[0]?.agent).toBe('coder');
    expect(world.sockets.handshakes[0]?.headers).not.toHaveProperty('flyball-user');
  });

  it('is held until a slot is free, and releases its slot if the agent disconnects', async () => {
    const world = await startWorld({ policies: policyOf([SLOT]) });
    const [first, second] = [await connect(world, RESPONSES, STALLS), await connect(world)];
    first.send(CREATE);
    await first.upTo(/created/);
    second.send(CREATE);
    await untilHeld(world, 1);
    expect(world.sockets.received).toHaveLength(1);
    first.socket.terminate();
    expect((await second.last()).type).toBe('response.completed');
    await world.provider.meter.idle();
    expect(world.provider.meter.total()).toMatchObject({ cut: 1, completed: 1 });
  });

  it('is given an output cap under a strict limit, and is still forwarded with only the new input', async () => {
    const limit = '{name: output, unit: OutputTokens, reserve: Strict, budget: {limit: 1000, period: Total}}';
    const world = await startWorld({
      policies: policyOf([limit]),
      provider: { behaviour: ({ arrival }) => ({ outputTokens: arrival.number === 1 ? 100 : 5_000 }) },
    });
    const agent = await connect(world);
    const { id } = (await agent.ask()).response;
    await agent.ask({ ...CREATE, previous_response_id: id, input: [{ role: 'user', content: 'on' }] });
    expect(JSON.parse(world.sockets.received[1] ?? '')).toEqual({
      ...CREATE,
      previous_response_id: id,
      max_output_tokens: 900,
      input: [{ role: 'user', content: 'on' }],
    });
    expect(world.provider.meter.total().outputTokens).toBe(1_000);
  });

  it('is charged for output while it runs', async () => {
    const limit = '{name: output, unit: OutputTokens, budget: {limit: 1M, period: Total}}';
    const world = await startWorld({ policies: policyOf([limit]) });
    const delta = JSON.stringify({ type: 'response.output_text.delta', delta: 'word '.repeat(40_000) });
    world.sockets.serve = (socket) => socket.on('message', () => socket.send(delta));
    (await connect(world)).send(CREATE);
    await advance(1_000);
    expect((await readUsed(world)).output).toBeGreaterThan(30_000);
    expect(world.sidecar.openCalls).toBe(1);
  });

  it('counts against a limit that two sidecars share', async () => {
    const plane = new ControlWorld();
    onTestFinished(() => plane.close());
    const { address } = await plane.start(
      policyOf(['{name: calls, unit: Requests, budget: {limit: 3, period: Total}}']),
    );
    const settings = { control: { addresses: [address], isEncrypted: false } };
    const types: string[] = [];
    for (const pod of ['one', 'two']) {
      const world = await startWorld({ policies: undefined, settings, workload: { pod } });
      await idle();
      expect((await readiness(world)).status).toBe(200);
      const agent = await connect(world);
      for (let count = 0; count < 2; count++) types.push((await agent.ask()).type);
    }
    expect(types).toEqual([...Array(3).fill('response.completed'), 'error']);
  });

  it('runs concurrently with events that have another stream_id, and sequentially with events that have the same one', async () => {
    const world = await startWorld({ provider: { behaviour: { eventDelayMs: 1 } } });
    const agent = await connect(world);
    for (const [stream_id, max_output_tokens] of [
      ['a', 16],
      ['a', 17],
      ['b', 18],
    ] as const)
      agent.send({ ...CREATE, stream_id, max_output_tokens });
    for (let count = 0; count < 3; count++) await agent.last();
    expect(world.sockets.received.map((text) => JSON.parse(text).max_output_tokens)).toEqual([16, 18, 17]);
    expect(agent.texts).toEqual(world.sockets.sent);
    await untilNothingOpen(world);
    expect(world.sidecar.usage()[0]?.outputTokens).toBe(world.provider.meter.total().outputTokens);
  });
});

describe('a warm-up request', () => {
  const Calls = '{name: calls, unit: Requests, budget: {limit: 1, period: Total}}';

  it.each([
    ['is sent and charged under a token limit if it comes from Codex', 'codex_exec/0.177.3', TOKENS, 1],
    ['is not counted against a request limit if it comes from Codex', 'codex_exec/0.177.3', Calls, 0],
    ['counts as a request if it comes from another agent', 'OpenAI/Python', Calls, 1],
  ])('%s', async (_rule, client, limit, sent) => {
    const world = await startWorld({ policies: policyOf([limit]) });
    const agent = await connect(world, RESPONSES, { 'user-agent': client });
    await agent.ask({ ...CREATE, generate: false });
    await untilNothingOpen(world);
    expect([world.sockets.received.length, world.sidecar.usage()[0]?.admitted ?? 0]).toEqual([sent, sent]);
  });
});

describe('a denial', () => {
  it('is an error event with a status, headers and stream_id, and the socket stays usable', async () => {
    const limit =
      '{name: mini, unit: Requests, match: {models: [gpt-5-mini]}, rates: [{limit: 1, window: 50s}], onLimit: {action: Deny}}';
    const world = await startWorld({ policies: policyOf([limit]) });
    const agent = await connect(world);
    await agent.ask();
    const denied = await agent.ask({ ...CREATE, stream_id: 'a' });
    expect(denied).toMatchObject({
      type: 'error',
      status: 429,
      stream_id: 'a',
      error: { code: 'rate_limit_exceeded', flyball: { class: 'THROTTLED' }, headers: denied.headers },
    });
    expect(Number(denied.headers['retry-after'])).toBeGreaterThan(0);
    expect((await agent.ask({ ...CREATE, model: 'gpt-5' })).type).toBe('response.completed');
    expect(world.sockets.received).toHaveLength(2);
  });

  it('uses the error formats that make Codex wait or stop immediately', async () => {
    const limits = [
      '{name: calls, unit: Requests, rates: [{limit: 1, window: 50s}], onLimit: {action: Deny}}',
      '{name: never, unit: Requests, match: {models: [gpt-5]}, rates: [{limit: 0, window: 1h}]}',
    ];
    const world = await startWorld({ policies: policyOf(limits) });
    const agent = await connect(world, RESPONSES, { 'user-agent': 'codex_exec/0.177.3' });
    await agent.ask();
    expect((await agent.ask()).response).toMatchObject({
      status: 'failed',
      error: { code: 'rate_limit_exceeded', message: expect.stringMatching(/try again in [\d.]+s/) },
    });
    expect(await agent.ask({ ...CREATE, model: 'gpt-5' })).toMatchObject({ status: 400 });
  });

  it('has its message at the top level too, where pi reads it', async () => {
    const limit = '{name: calls, unit: Requests, budget: {limit: 1, period: Total}}';
    const world = await startWorld({ policies: policyOf([limit]) });
    const agent = await connect(world, RESPONSES, { 'user-agent': 'pi (linux 6.1; x64)' });
    await agent.ask();
    expect(await agent.ask()).toMatchObject({
      status: 422,
      message: expect.stringMatching(/^The budget of 1 request in total is used up\. Budget used up/),
    });
  });

  it('is forwarded unchanged and costs no tokens if it comes from the provider', async () => {
    const world = await startWorld({ provider: { behaviour: { status: 429 } } });
    const agent = await connect(world);
    expect((await agent.ask()).status).toBe(429);
    expect(agent.texts).toEqual(world.sockets.sent);
    await untilNothingOpen(world);
    expect((await readUsed(world)).tokens).toBe(0);
  });

  it.each([
    'no JSON',
    '{"type":"response.interrupt","type":"response.create","model":"gpt-5"}',
    '{"type":"response.interrupt","Type":"response.create","model":"gpt-5"}',
    '{"type":"response.append"}',
  ])('is returned for an event that cannot be governed: %s', async (text) => {
    const world = await startWorld();
    const agent = await connect(world);
    agent.socket.send(text);
    expect(await agent.last()).toMatchObject({ status: 400, error: { flyball: { class: 'INVALID' } } });
    await agent.ask();
    expect(world.sockets.received).toHaveLength(1);
  });

  it('echoes the input when it rejects a response.steer event, as the provider does', async () => {
    const agent = await connect(await startWorld());
    const steer = { previous_response_id: 'resp_1', input: 'Stop.' };
    expect(await agent.ask({ type: 'response.steer', ...steer })).toMatchObject({
      steer,
      error: { code: 'steering_not_supported' },
    });
  });
});

describe('a WebSocket', () => {
  it('ends with an error and closes its upstream when a stop interrupts its call', async () => {
    const world = await startWorld();
    const agent = await connect(world, RESPONSES, STALLS);
    agent.send(CREATE);
    await agent.upTo(/created/);
    world.change(policyOf([TOKENS, DOLLARS], '  stops: [{allCalls: true, reason: it loops}]\n'));
    expect(await agent.last()).toMatchObject({ status: 403, error: { flyball: { reason: 'INTERRUPTED' } } });
    await agent.closed;
    await world.provider.meter.idle();
    expect(world.provider.meter.total().cut).toBe(1);
  });

  it('ends a response that has used a whole budget with an error, and closes', async () => {
    const world = await startWorld({ policies: policyOf([TOKENS.replace('1000M', '1000')]) });
    const endless = { 'x-provider-output-tokens': '5000', 'x-provider-event-delay-ms': '1' };
    const agent = await connect(world, RESPONSES, endless);
    expect(await agent.ask()).toMatchObject({
      status: 403,
      error: { flyball: { reason: 'BUDGET_OVERRUN' } },
    });
    await agent.closed;
    await world.provider.meter.idle();
    expect(world.provider.meter.total().cut).toBe(1);
  });

  it('closes when its upstream disconnects, and the call is charged the observed usage', async () => {
    const world = await startWorld();
    const agent = await connect(world, RESPONSES, { 'x-provider-fault': 'abort:8' });
    agent.send(CREATE);
    expect((await agent.closed)[0]).toBe(1011);
    await untilNothingOpen(world);
    expect((await readUsed(world)).tokens).toBeGreaterThan(0);
  });

  it('sends an error and closes when its upstream stays silent', async () => {
    const world = await startWorld({ settings: { upstreamTimeout: 1_000 } });
    const agent = await connect(world, RESPONSES, { 'x-provider-fault': 'stall:0' });
    expect((await agent.ask()).status).toBe(504);
    await agent.closed;
  });

  it("closes with its upstream's close code and reason", async () => {
    const world = await startWorld();
    world.sockets.serve = (socket) => socket.close(4_321, 'an hour is over');
    expect(await (await connect(world)).closed).toEqual([4_321, 'an hour is over']);
  });

  it.each([
    '{"type":"response.output_item.done","item":{}}',
    '{"item":{},"item":{},"type":"response.output_item.done"}',
  ])('closes before unsolicited output reaches the agent: %s', async (event) => {
    const world = await startWorld();
    world.sockets.serve = (socket) => socket.send(event);
    const agent = await connect(world);
    expect((await agent.closed)[0]).toBe(1011);
    expect(agent.texts).toEqual([]);
  });

  it('closes with 1009 for a message over --max-body', async () => {
    const agent = await connect(await startWorld({ settings: { maxBody: 1_024 } }));
    agent.send({ ...CREATE, input: 'a'.repeat(2_000) });
    expect((await agent.closed)[0]).toBe(1009);
  });

  it('closes with 1001 at shutdown, after its running call has finished', async () => {
    const world = await startWorld({
      provider: { behaviour: { eventDelayMs: 5 } },
      settings: { grace: 60_000 },
    });
    const [idle, busy] = [await connect(world), await connect(world)];
    busy.send(CREATE);
    await busy.upTo(/created/);
    await world.sidecar.close();
    expect((await busy.last()).type).toBe('response.completed');
    expect([(await idle.closed)[0], (await busy.closed)[0]]).toEqual([1001, 1001]);
  });
});

describe('an agent that does not read', () => {
  useVirtualTime();

  it('causes the upstream to be paused, and receives every event once it resumes reading', async () => {
    const world = await startWorld();
    const delta = JSON.stringify({ type: 'response.output_text.delta', delta: 'a'.repeat(2 ** 20) });
    const total = 96;
    let written = 0;
    world.sockets.serve = (socket) => {
      const write = (): void =>
        socket.send(written < total ? delta : '{"type":"response.completed","response":{}}', () => {
          if (++written <= total) write();
        });
      socket.on('message', write);
    };
    const agent = await connect(world);
    agent.socket.pause();
    agent.send(CREATE);
    await idle();
    expect(written).toBeGreaterThan(0);
    // Each round trip gives the sidecar a chance to read more.
    for (let turn = 0; turn < 2 * total; turn++) await readGauges(world);
    expect(written).toBeLessThan(total / 2);
    agent.socket.resume();
    await idle();
    expect(agent.texts).toHaveLength(total + 1);
  });
});
