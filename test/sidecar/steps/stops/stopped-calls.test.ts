// What a stop does to new, held and open calls.

import Anthropic from '@anthropic-ai/sdk';
import { GoogleGenAI } from '@google/genai';
import OpenAI from 'openai';
import { describe, expect, it } from 'vitest';
import { inTurn, call as toolCall } from '../../../../examples/provider/script/script.ts';
import { Verdict } from '../../../../proto/gen/flyball/v1/limits_service_pb.ts';
import { sendCall } from '../../../send-call.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { call } from '../../control/controlled.ts';
import { refused } from '../../front-ends/grpc/limits-client.ts';
import { startWorld as startGrpc, TOOL } from '../../front-ends/grpc/world.ts';
import { type Governed, policyOf } from '../../governed.ts';
import { startRecorder, startWorld as startTasks, taskPolicy } from '../../tasks/world.ts';
import { ask, PLAIN, post, start, startScripted } from '../model-tools/forms.ts';

useVirtualTime();

const SLOT = '{name: slot, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}';
const TOKENS = '{name: tokens, unit: TotalTokens, rates: [{limit: 1G, window: 1m}]}';
const ALL = '{allCalls: true, reason: it loops}';
const SAID = 'Stopped by the policy test: it loops.';

const stopping = (stop: string, rest = ''): string => policyOf([SLOT, TOKENS], `${rest}  stops: [${stop}]\n`);

const expectOpen = async ({ sidecar }: Governed, count: number) => {
  await idle();
  expect(sidecar.openCalls).toBe(count);
};

const messages = [{ role: 'user' as const, content: 'Go on.' }];
const openai = ({ openaiBaseUrl: baseURL }: Governed) => new OpenAI({ baseURL, apiKey: 'key' });

const STREAMS: Record<string, (governed: Governed) => Promise<AsyncIterable<unknown>>> = {
  'OpenAI chat': (governed) =>
    openai(governed).chat.completions.create({ model: 'gpt-4o-mini', messages, stream: true }),
  'OpenAI responses': (governed) =>
    openai(governed).responses.create({ model: 'gpt-4o-mini', input: 'Go on.', stream: true }),
  Anthropic: ({ anthropicBaseUrl: baseURL }) =>
    new Anthropic({ baseURL, apiKey: 'key' }).messages.create({
      model: 'claude-haiku-4-5',
      max_tokens: 9_000,
      messages,
      stream: true,
    }),
  Gemini: ({ geminiBaseUrl: baseUrl }) =>
    new GoogleGenAI({ apiKey: 'key', httpOptions: { baseUrl } }).models.generateContentStream({
      model: 'gemini-2.5-flash',
      contents: 'Go on.',
    }),
};

describe.each([
  ['in pass-through mode', ''],
  ['under a tool rule', '  restrictedTools: [delete_file]\n'],
])('stopping an open stream %s', (_name, rest) => {
  it.each(Object.entries(STREAMS))('ends it with an error that the SDK raises: %s', async (_api, open) => {
    // The first event arrives immediately, and the next not until after the test.
    const behaviour = { eventDelayMs: 600_000 };
    const governed = await start({ policies: stopping('', rest), provider: { behaviour } });
    const read = async (): Promise<void> => {
      for await (const _ of await open(governed)) governed.change(stopping(ALL, rest));
    };
    await expect(read()).rejects.toThrow(SAID);
    await expectOpen(governed, 0);
    await expect(open(governed)).rejects.toThrow(`${SAID} The call was not executed.`);
    expect(governed.sidecar.usage()).toMatchObject([{ admitted: 1, refused: 1 }]);
  });
});

it('the Gemini SDK raises an error with the stop reason, even if an event was only partly written', async () => {
  const governed = await startScripted(stopping(''));
  const stream = STREAMS.Gemini?.(governed);
  const sent = await governed.upstream.next();
  await sent.write('HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\ndata: {}\r\n\r\ndata: {');
  const read = async (): Promise<void> => {
    for await (const _ of (await stream) ?? []) {
      governed.change(stopping(ALL));
      sent.socket.write('}\r\n\r\n');
    }
  };
  await expect(read()).rejects.toThrow(SAID);
});

it('a stop denies a call that is awaiting its response, aborts the upstream request and records the denial', async () => {
  const governed = await startScripted(stopping(''));
  const answer = post(governed, PLAIN.chat);
  const sent = await governed.upstream.next();
  governed.change(stopping(ALL));
  const response = await answer;
  expect([response.status, await response.json()]).toMatchObject([
    403,
    { error: { flyball: { reason: 'INTERRUPTED', executed: null } } },
  ]);
  await sent.closed;
  await expectOpen(governed, 0);
  expect(governed.sidecar.decision(response.headers.get('flyball-decision') ?? '')?.settle).toMatchObject({
    outcome: 'aborted',
    status: 403,
    reason: 'INTERRUPTED',
  });
});

// Python's SDKs announce no timeout if theirs is None.
it.each([
  ['a timeout', {}],
  ['no timeout', { 'x-stainless-timeout': null, 'user-agent': 'OpenAI/Python 2.0' }],
])(
  'an SDK that announces %s gets the 403 of a stop while a tool call awaits approval',
  async (_, headers) => {
    const rest = '  governAgentTools: All\n  requireApproval: [{tools: [pay]}]\n';
    const policies = (stop: string): string => policyOf([TOKENS], `${rest}  stops: [${stop}]\n`);
    const governed = await start({
      policies: policies(''),
      provider: { script: inTurn([toolCall('pay', {})]) },
    });
    const anthropic = new Anthropic({ baseURL: governed.anthropicBaseUrl, apiKey: 'key' });
    const errors = Promise.all(
      [
        openai(governed).chat.completions.create({ model: 'gpt-4o-mini', messages }, { headers }),
        anthropic.messages.create({ model: 'claude-haiku-4-5', max_tokens: 900, messages }, { headers }),
      ].map((response) => response.catch((error: unknown) => error)),
    );
    await advance(15_000);
    governed.change(policies(ALL));
    const denied = { status: 403, message: expect.stringContaining(SAID) };
    expect(await errors).toMatchObject([denied, denied]);
  },
);

it("a stop denies held calls without sending them, and another user's call gets the slot", async () => {
  const governed = await startScripted(stopping(''));
  const answers = [];
  for (const [at, user] of ['ann', 'ann', 'ann', 'bob'].entries()) {
    answers.push(call(governed, { 'flyball-user': user }));
    await expectOpen(governed, at + 1);
  }
  await governed.upstream.next();
  governed.change(stopping('{user: ann}'));
  await governed.answer({});
  expect((await Promise.all(answers)).map(({ headers }) => headers.get('flyball-reason'))).toEqual([
    'INTERRUPTED',
    'STOPPED',
    'STOPPED',
    null,
  ]);
  expect(governed.upstream.calls).toBe(2);
});

it('a stop denies every held call, even one that would fit once the call ahead of it leaves the queue', async () => {
  const limit = '{name: in, unit: InputTokens, rates: [{limit: 2000, window: 50s}], onLimit: {maxWait: 60s}}';
  const governed = await start({ policies: policyOf([limit]) });
  const send = (words: number) =>
    post(governed, PLAIN.chat, { messages: [{ role: 'user', content: 'word '.repeat(words) }] });
  await (await send(1_200)).text();
  const large = send(1_200);
  await expectOpen(governed, 1);
  const small = send(1);
  await expectOpen(governed, 2);
  governed.change(policyOf([limit], `  stops: [${ALL}]\n`));
  expect((await Promise.all([large, small])).map(({ headers }) => headers.get('flyball-reason'))).toEqual([
    'STOPPED',
    'STOPPED',
  ]);
});

it('a stopped call is not sent if it was waiting for another call in the same request', async () => {
  const server = await startRecorder((response) => void (server.calls.length > 1 && response.end()));
  const limits = ['{name: slot, match: {tools: [slow]}, unit: Concurrency, max: 1, onLimit: {maxWait: 60s}}'];
  const governed = await start({
    policies: policyOf(limits),
    settings: { upstreams: new Map([['mcp', server.url]]) },
  });
  const send = (...tools: string[]) =>
    sendCall(
      `${governed.url}/upstream/mcp`,
      JSON.stringify(
        tools.map((name, id) => ({ jsonrpc: '2.0', id, method: 'tools/call', params: { name } })),
      ),
    );
  const running = send('slow');
  const { response } = await server.call();
  const batch = send('send_email', 'slow');
  await idle();
  expect(await governed.metrics()).toContain('flyball_held_calls 1');
  governed.change(policyOf(limits, '  stops: [{tool: send_email}]\n'));
  response.end();
  await running;
  expect([(await batch).headers.get('flyball-reason'), server.calls.length]).toEqual(['STOPPED', 1]);
  await idle();
  expect(await governed.metrics()).toContain('flyball_open_reservations 0');
});

it('calls are allowed again once the stop is lifted or expires', async () => {
  const governed = await start({ policies: stopping(ALL) });
  const statuses = [];
  for (const stop of [
    ALL,
    '',
    '{allCalls: true, until: 2999-01-01T00:00:00Z}',
    '{allCalls: true, until: 2020-01-01T00:00:00Z}',
  ]) {
    governed.change(stopping(stop));
    statuses.push((await call(governed)).status);
  }
  expect(statuses).toEqual([403, 200, 403, 200]);
});

it('a stop on a session applies to its subagents', async () => {
  const governed = await start({ policies: stopping('{session: s1}') });
  const statusOf = async (headers: Record<string, string>) => (await call(governed, headers)).status;
  expect(await statusOf({ 'x-claude-code-session-id': 's1', 'x-claude-code-agent-id': 'sub' })).toBe(403);
  expect(await statusOf({ 'session-id': 's1', 'thread-id': 'sub' })).toBe(403);
  expect(await statusOf({ 'session-id': 's2' })).toBe(200);
});

it("a stopped tool is withheld from a model's response even without other tool rules", async () => {
  const governed = await startScripted(stopping('{tool: bash}'));
  const answer = ask(governed, PLAIN.anthropic);
  await governed.answer({
    content: [{ type: 'tool_use', id: 't', name: 'Bash', input: {} }],
    stop_reason: 'tool_use',
  });
  await governed.answer({ content: [{ type: 'text', text: 'Then not.' }], stop_reason: 'end_turn' });
  expect(JSON.parse(await answer).content).toMatchObject([
    { text: expect.stringContaining('Stopped by the policy test') },
    { text: 'Then not.' },
  ]);
});

it('a stopped MCP call ends with a result that the model can read', async () => {
  const server = await startRecorder((response) =>
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(': working\n\n'),
  );
  const governed = await start({
    policies: stopping(''),
    settings: { upstreams: new Map([['mcp', server.url]]) },
  });
  const response = await sendCall(`${governed.url}/upstream/mcp`, {
    jsonrpc: '2.0',
    id: 7,
    method: 'tools/call',
    params: { name: 'report' },
  });
  governed.change(stopping('{tool: report}'));
  expect(JSON.parse(/^data: (.*)\n\n$/m.exec(await response.text())?.[1] ?? '')).toMatchObject({
    id: 7,
    result: { isError: true },
  });
});

describe('a stop fails a running task and reports that the tool may have run', () => {
  const STOPPED = `${taskPolicy()}  stops: [{tool: report}]\n`;
  const INTERRUPTED = { status: 'failed', reason: 'INTERRUPTED', executed: null };

  it('when the response has not begun', async () => {
    const { tool, submit, ended, change } = await startTasks();
    const { task } = await submit();
    await tool.call();
    change(STOPPED);
    expect(await ended(task)).toMatchObject(INTERRUPTED);
  });

  it('when the response is partly received', async () => {
    const { tool, submit, ended, change, get } = await startTasks();
    const { task } = await submit();
    const { response } = await tool.call();
    await new Promise((resolve) => response.write('{"rows":', resolve));
    // The sidecar reads these bytes before a later request.
    await get(task.links.self);
    change(STOPPED);
    expect(await ended(task)).toMatchObject(INTERRUPTED);
  });

  it('when the MCP stream has been resumed', async () => {
    const { tool, send, change, expectNothingOpen } = await startTasks();
    const rpc = async (method: string, params: object) => {
      const body = JSON.stringify({ jsonrpc: '2.0', id: 1, method, params });
      const headers = { 'mcp-protocol-version': '2025-11-25', 'mcp-session-id': 's' };
      return JSON.parse((await send('/upstream/tools/mcp', { method: 'POST', headers, body })).body);
    };
    const { taskId } = (await rpc('tools/call', { name: 'report', task: {} })).result.task;
    const { response } = await tool.call();
    response.writeHead(200, { 'content-type': 'text/event-stream' }).end('id: 1\nretry: 0\ndata:\n\n');
    await tool.call(1);
    change(STOPPED);
    await expectNothingOpen();
    expect((await rpc('tasks/result', { taskId })).error).toMatchObject({
      message: expect.stringContaining('A stop interrupted'),
      data: { reason: 'INTERRUPTED', executed: null },
    });
  });
});

it('a stopped call is denied over gRPC, including by Check', async () => {
  const { client } = await startGrpc(stopping(ALL));
  expect(await client.check({ call: TOOL })).toMatchObject({
    verdict: Verdict.REFUSE,
    refusal: { reason: 'STOPPED' },
  });
  expect(
    JSON.stringify(await refused(client.reserve({ call: TOOL })), (_, value) =>
      typeof value === 'bigint' ? 0 : value,
    ),
  ).toContain(SAID);
});
