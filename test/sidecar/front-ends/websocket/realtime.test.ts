// Voice sessions: Realtime is metered per response, and other APIs per session.

import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { policyOf } from '../../governed.ts';
import { PERSON, payments, personAt, untilParked } from '../../steps/approvals/world.ts';
import { SHADOW_NO_DELETES } from '../../steps/model-tools/forms.ts';
import { readUsed, untilHeld, untilNothingOpen } from '../http/books.ts';
import { END_OF_SPEECH, ENDLESS, RESPONSE_MICROS } from './mock-realtime.ts';
import { connect, DOLLARS, refusalOf, startWorld, TOKENS } from './world.ts';

useVirtualTime();

const REALTIME = '/openai/v1/realtime?model=gpt-realtime';
const CREATE = { type: 'response.create', event_id: 'mine' };
const SPEAK = { type: 'input_audio_buffer.append', audio: END_OF_SPEECH };
const ONCE = '{name: once, unit: Requests, budget: {limit: 1, period: Total}}';
const CALLS = '{name: calls, unit: Requests, budget: {limit: 100, period: Total}}';

const RESTRICTED = policyOf([CALLS], '  restrictedTools: [delete_file]\n');

const calling = (tools: string) => ({ ...CREATE, response: { instructions: `call ${tools}` } });

const transcribing = (model: string) => ({
  type: 'session.update',
  session: { audio: { input: { transcription: { model } } } },
});

describe('a realtime response', () => {
  it.each([
    ['requested by the agent', CREATE],
    ['started by voice detection', SPEAK],
  ])('is charged for text and audio tokens at their own prices: response %s', async (_how, event) => {
    const world = await startWorld();
    const agent = await connect(world, REALTIME);
    for (let turn = 0; turn < 2; turn++) expect((await agent.ask(event)).type).toBe('response.done');
    await untilNothingOpen(world);
    expect(await readUsed(world)).toMatchObject({ dollars: 2 * RESPONSE_MICROS });
    expect(world.sidecar.usage()).toMatchObject([
      { subject: 'gpt-realtime', admitted: 2, inputTokens: 2_000, outputTokens: 1_000 },
    ]);
    expect(world.sockets.received).toEqual([JSON.stringify(event), JSON.stringify(event)]);
  });

  it('is not requested from the provider if it is denied, and the session continues', async () => {
    const world = await startWorld({ policies: policyOf([ONCE]) });
    const agent = await connect(world, REALTIME);
    await agent.ask(CREATE);
    expect((await agent.ask(CREATE)).error).toMatchObject({ code: 'insufficient_quota', event_id: 'mine' });
    agent.send({ type: 'session.update', session: {} });
    await agent.upTo(/session.updated/);
    expect(world.sockets.realtime.responses).toBe(1);
  });

  it('ends the session and blocks new sessions if voice detection triggers the response after the budget is exhausted', async () => {
    const world = await startWorld({ policies: policyOf([ONCE, TOKENS]) });
    const agent = await connect(world, REALTIME);
    await agent.ask(SPEAK);
    await untilNothingOpen(world);
    const before = (await readUsed(world)).tokens ?? 0;
    expect((await agent.ask(SPEAK)).error.code).toBe('insufficient_quota');
    expect((await agent.closed)[0]).toBe(1008);
    expect(agent.texts.join()).not.toContain('resp_2');
    expect((await readUsed(world)).tokens).toBeGreaterThan(before);
    expect(await refusalOf(world, REALTIME)).toMatchObject({ status: 429, reason: 'BUDGET_EXHAUSTED' });
  });

  it.each([CREATE, SPEAK])('waits for a slot: $type', async (event) => {
    const slot = '{name: slot, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
    const world = await startWorld({ policies: policyOf([slot]) });
    const [first, second] = [await connect(world, REALTIME), await connect(world, REALTIME)];
    first.send({ ...CREATE, response: { instructions: ENDLESS } });
    await first.upTo(/response.created/);
    second.send(event);
    await untilHeld(world, 1);
    expect(second.texts.join()).not.toContain('response.');
    first.send({ type: 'response.cancel' });
    expect((await second.last()).type).toBe('response.done');
  });

  it('costs no tokens if the provider rejects it, and is interrupted by a stop while running', async () => {
    const world = await startWorld();
    const agent = await connect(world, REALTIME);
    agent.send({ ...CREATE, response: { instructions: ENDLESS } });
    expect((await agent.ask(CREATE)).error.code).toBe('conversation_already_has_active_response');
    await idle();
    expect(world.sidecar.openCalls).toBe(1);
    world.change(policyOf([TOKENS, DOLLARS], '  stops: [{allCalls: true, reason: it loops}]\n'));
    expect((await agent.last()).error.flyball.reason).toBe('INTERRUPTED');
    expect((await agent.closed)[0]).toBe(1008);
    await untilNothingOpen(world);
    expect(world.sidecar.usage()[0]?.outputTokens).toBeLessThan(50);
  });

  it('is ended when its audio has used a whole budget', async () => {
    const world = await startWorld({ policies: policyOf([TOKENS.replace('1000M', '2000')]) });
    world.sockets.serve = (socket) =>
      socket.once('message', () => {
        socket.send(JSON.stringify({ type: 'response.created', response: { id: 'resp_1' } }));
        const audio = {
          type: 'response.output_audio.delta',
          response_id: 'resp_1',
          delta: 'A'.repeat(320_000),
        };
        for (let part = 0; part < 40; part++) socket.send(JSON.stringify(audio));
      });
    const agent = await connect(world, REALTIME);
    expect((await agent.ask(CREATE)).error.flyball.reason).toBe('BUDGET_OVERRUN');
    expect((await agent.closed)[0]).toBe(1008);
    await untilNothingOpen(world);
    expect((await readUsed(world)).tokens).toBeGreaterThan(2_000);
  });

  it("is also charged for transcription, at the transcription model's price", async () => {
    const world = await startWorld();
    const agent = await connect(world, REALTIME);
    agent.send(transcribing('gpt-4o-transcribe'));
    await agent.ask(SPEAK);
    await untilNothingOpen(world);
    expect((await readUsed(world)).dollars).toBe(RESPONSE_MICROS + 50 * 6 + 10 * 10);
  });
});

describe('a tool call in a realtime response', () => {
  it('is withheld from the agent if it is restricted, and the model receives an error and continues', async () => {
    const world = await startWorld({ policies: RESTRICTED });
    const agent = await connect(world, REALTIME);
    expect((await agent.ask(calling('delete_file'))).response.output).toEqual([]);
    expect((await agent.last()).response).toMatchObject({ id: 'resp_2', status: 'completed' });
    expect(agent.texts.join()).not.toContain('delete_file');
    expect(JSON.parse(world.sockets.received[1] ?? '').item).toMatchObject({
      type: 'function_call_output',
      call_id: 'call_delete_file',
      output: expect.stringContaining('TOOL_RESTRICTED'),
    });
  });

  it('is forwarded if it is allowed, even alongside a restricted call, and the next response is left for the agent to start', async () => {
    const world = await startWorld({ policies: RESTRICTED });
    const agent = await connect(world, REALTIME);
    expect((await agent.ask(calling('delete_file read_file'))).response.output).toMatchObject([
      { name: 'read_file' },
    ]);
    expect(agent.texts.filter((text) => text.includes('read_file'))).toHaveLength(6);
    expect((await agent.ask(CREATE)).error.code).toBe('missing_tool_output');
    expect(world.sockets.realtime.responses).toBe(1);
  });

  it('waits for approval, and leaks nothing if the agent disconnects', async () => {
    const world = await startWorld({ policies: payments(), parts: PERSON });
    const patient = { 'x-stainless-timeout': '600' };
    const agent = await connect(world, REALTIME, patient);
    agent.send(calling('make_payment'));
    await untilParked(world, 1);
    expect(agent.texts.join()).not.toContain('make_payment');
    await personAt(world.url).answerNext(true);
    expect((await agent.last()).response.output).toMatchObject([{ name: 'make_payment' }]);
    const leaving = await connect(world, REALTIME, patient);
    leaving.send(calling('make_payment'));
    await untilParked(world, 1);
    leaving.socket.terminate();
    await untilParked(world, 0);
  });
});

describe('a realtime session', () => {
  it.each([
    ['a model without a price', DOLLARS, 'model=unheard-of', 'MODEL_WITHOUT_PRICE'],
    ['a model without a price for audio', DOLLARS, 'model=gpt-5', 'ROUTE_NOT_METERED'],
    ['transcription only', TOKENS, 'intent=transcription', 'ROUTE_NOT_METERED'],
    [
      'a call_id that refers to a WebRTC call',
      TOKENS,
      'call_id=rtc_1&model=gpt-realtime',
      'ROUTE_NOT_METERED',
    ],
    [
      'a strict limit',
      TOKENS.replace('budget', 'reserve: Strict, budget'),
      'model=gpt-realtime',
      'COST_NOT_BOUNDED',
    ],
  ])('does not open for %s', async (_what, limit, query, reason) => {
    const world = await startWorld({ policies: policyOf([limit]) });
    expect(await refusalOf(world, `/openai/v1/realtime?${query}`)).toMatchObject({ status: 403, reason });
    expect(world.sockets.handshakes).toEqual([]);
  });

  it('ends if it enables transcription with an unpriced model', async () => {
    const agent = await connect(await startWorld(), REALTIME);
    expect((await agent.ask(transcribing('unheard-of'))).error.flyball.reason).toBe('MODEL_WITHOUT_PRICE');
  });

  it('ends if it enables provider-side tools under a tool rule', async () => {
    const world = await startWorld({ policies: RESTRICTED });
    world.sockets.serve = (socket) => socket.send('{"type":"mcp_list_tools.in_progress"}');
    const agent = await connect(world, REALTIME);
    expect((await agent.last()).error.flyball.reason).toBe('CALL_NOT_READABLE');
    expect((await agent.closed)[0]).toBe(1008);
  });

  it("fails with the provider's own error response if the provider rejects the handshake", async () => {
    expect(await refusalOf(await startWorld(), REALTIME, {})).toMatchObject({ status: 401, body: 'no key' });
  });
});

describe('a Gemini Live session', () => {
  const Live = '/gemini/ws/google.ai.generativelanguage.v1beta.GenerativeService.BidiGenerateContent';

  it('ends when a tool rule is added, and new sessions are denied', async () => {
    const world = await startWorld({ policies: policyOf([CALLS]) });
    const agent = await connect(world, Live);
    world.change(RESTRICTED);
    agent.send({ setup: {} });
    expect(await agent.closed).toEqual([1008, expect.stringContaining('A rule needs the tool calls')]);
    expect((await refusalOf(world, Live)).status).toBe(403);
  });

  it('is allowed if only a Shadow rule applies to its tool calls', async () => {
    const agent = await connect(await startWorld({ policies: SHADOW_NO_DELETES.besideAllowlist }), Live);
    agent.socket.send(Buffer.from([0, 255]));
    expect(await once(agent.socket, 'message')).toEqual([Buffer.from([0, 255]), true]);
  });

  it('counts as one request, and is allowed until a token limit is added', async () => {
    const world = await startWorld({ policies: policyOf([CALLS]) });
    const agent = await connect(world, Live);
    agent.socket.send(Buffer.from([0, 255]));
    expect(await once(agent.socket, 'message')).toEqual([Buffer.from([0, 255]), true]);
    expect(await readUsed(world)).toEqual({ calls: 1 });
    world.change(policyOf([CALLS, TOKENS]));
    expect((await agent.closed)[0]).toBe(1008);
    await untilNothingOpen(world);
    expect(await refusalOf(world, Live)).toMatchObject({ status: 403, reason: 'ROUTE_NOT_METERED' });
  });
});
