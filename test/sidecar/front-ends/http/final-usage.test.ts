// A client that disconnects just before the usage report, in each API and transport.

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type WebSocket, WebSocketServer } from 'ws';
import type { LogEntry } from '../../../../sidecar/observe/records/decision-log.ts';
import { sendCall } from '../../../send-call.ts';
import { useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { HEADERS, noDeletes } from '../../steps/model-tools/forms.ts';
import { anthropic } from '../../steps/model-tools/lossless/anthropic.ts';
import type { ApiRow } from '../../steps/model-tools/lossless/api-row.ts';
import { chat } from '../../steps/model-tools/lossless/chat.ts';
import { PLAIN_STREAM, toTurns } from '../../steps/model-tools/lossless/conversation.ts';
import { converse } from '../../steps/model-tools/lossless/converse.ts';
import { gemini } from '../../steps/model-tools/lossless/gemini.ts';
import { ollama } from '../../steps/model-tools/lossless/ollama.ts';
import { responses } from '../../steps/model-tools/lossless/responses.ts';
import { vercel } from '../../steps/model-tools/lossless/vercel.ts';
import { CREATE, connect } from '../websocket/world.ts';
import { readGauges, readRecord, readUsed, untilNothingOpen } from './books.ts';
import { createScriptedUpstream, type ScriptedUpstream } from './scripted-upstream.ts';

useVirtualTime();

const OUTPUT = '{name: output, unit: OutputTokens, budget: {limit: 1000M, period: Total}}';

/** Google's own hosts continue after a disconnect, but a reseller of its API may not. */
const resoldGemini = {
  ...gemini,
  pathOf: () => '/opencode/v1/models/gemini-2.5-flash:streamGenerateContent?alt=sse',
};

function streamOf(row: ApiRow, ...kinds: ('text' | 'read_file')[]): Buffer {
  return row.write({ id: 'answer', parts: toTurns([[kinds]])[0]?.[0]?.parts ?? [] }, PLAIN_STREAM);
}

describe.each([
  ['without tool rules', policyOf([OUTPUT])],
  ['under tool rules', noDeletes([OUTPUT])],
])('a client that leaves before the usage, %s', (_, policies) => {
  let upstream: ScriptedUpstream;
  let sockets: WebSocketServer;
  let governed: Governed;

  beforeAll(async () => {
    upstream = await createScriptedUpstream();
    sockets = new WebSocketServer({ host: '127.0.0.1', port: 0 });
    await once(sockets, 'listening');
    const at = (api: string, url = upstream.url) => Object.assign(new URL(url), { api });
    const apis = ['openai', 'anthropic', 'opencode', 'bedrock', 'ollama', 'vercel'];
    const upstreams = new Map(apis.map((api) => [api, at(api)]));
    upstreams.set('sockets', at('openai', `http://127.0.0.1:${(sockets.address() as AddressInfo).port}/v1`));
    governed = await startGoverned({ policies, settings: { upstreams } });
  });
  afterAll(async () => {
    await governed.close();
    await upstream.close();
    sockets.close();
  });

  /** The sidecar reads what has arrived on its sockets before it responds to a later request. */
  async function openCalls(): Promise<number> {
    await readGauges(governed);
    await readGauges(governed);
    return governed.sidecar.openCalls;
  }

  async function leaveAfter(row: ApiRow, first: Buffer, headers = '') {
    const leaving = new AbortController();
    const sent = sendCall(
      governed.url + row.pathOf(PLAIN_STREAM),
      JSON.stringify(row.toRequest(row.toReply([], PLAIN_STREAM), PLAIN_STREAM)),
      { ...HEADERS, ...row.headersOf?.(PLAIN_STREAM) },
      leaving.signal,
    );
    const call = await upstream.next();
    await call.body;
    const head = `HTTP/1.1 200 OK\r\ncontent-type: ${row.streamType ?? 'text/event-stream'}\r\n${headers}\r\n`;
    await call.write(Buffer.concat([Buffer.from(head), first]));
    const response = await sent;
    leaving.abort();
    await openCalls();
    return {
      call,
      settled: async (): Promise<LogEntry['settle']> => (await readRecord(governed, response)).settle,
    };
  }

  it.each([
    { row: chat, kinds: ['text'], unsent: '"usage"' },
    { row: chat, kinds: ['read_file'], unsent: '"finish_reason":"tool_calls"' },
    { row: anthropic, kinds: ['text'], unsent: 'message_delta' },
    { row: anthropic, kinds: ['read_file', 'read_file'], unsent: 'content_block_stop' },
    { row: responses, kinds: ['text'], unsent: 'response.completed' },
    { row: responses, kinds: ['read_file'], unsent: 'response.output_item.done' },
    { row: resoldGemini, kinds: ['read_file', 'text'], unsent: 'finishReason' },
    { row: converse, kinds: ['read_file'], unsent: '"usage"' },
    { row: ollama, kinds: ['read_file'], unsent: 'eval_count' },
    { row: vercel, kinds: ['text'], unsent: '"usage"' },
    { row: vercel, kinds: ['read_file'], unsent: '"usage"' },
  ] as const)(
    'is charged the reported usage: $row.name, $kinds, before $unsent',
    async ({ row, kinds, unsent }) => {
      const stream = streamOf(row, ...kinds);
      const cut = stream.lastIndexOf(unsent);
      const { call, settled } = await leaveAfter(row, stream.subarray(0, cut));
      call.socket.end(stream.subarray(cut));
      expect(await settled()).toMatchObject({ estimated: false, outputTokens: 9 });
    },
  );

  it('is charged the reported usage of a compressed stream', async () => {
    const stream = gzipSync(streamOf(anthropic, 'text'));
    const { call, settled } = await leaveAfter(
      anthropic,
      stream.subarray(0, -40),
      'content-encoding: gzip\r\n',
    );
    call.socket.end(stream.subarray(-40));
    expect(await settled()).toMatchObject({ estimated: false, outputTokens: 9 });
  });

  const toChunk = (delta: object, finish_reason = '') =>
    Buffer.from(`data: ${JSON.stringify({ choices: [{ delta, finish_reason }] })}\n\n`);

  it('counts as complete at the last event, even if the upstream keeps its connection open', async () => {
    const { call, settled } = await leaveAfter(chat, toChunk({ content: 'Done.' }, 'stop'));
    await call.write('data: {"usage":{"prompt_tokens":9,"completion_tokens":700}}\n\ndata: [DONE]\n\n');
    expect(await openCalls()).toBe(0);
    expect(await settled()).toMatchObject({ outcome: 'ok', outputTokens: 700 });
  });

  it('counts as complete if the stream ends without [DONE]', async () => {
    const { call, settled } = await leaveAfter(chat, toChunk({ content: 'Done.' }, 'stop'));
    await call.write('data: {"usage":{"prompt_tokens":9,"completion_tokens":7}}\n\n');
    call.socket.end();
    expect(await settled()).toMatchObject({ outcome: 'ok', estimated: false, outputTokens: 7 });
  });

  it('ends the call immediately in the middle of a text', async () => {
    const { call } = await leaveAfter(chat, toChunk({ content: '"finish_reason":"stop"', tool_calls: [] }));
    expect(await openCalls()).toBe(0);
    await call.closed;
  });

  it('ends the call if the model continues to write', async () => {
    const more = toChunk({ tool_calls: [{ index: 0, function: { arguments: 'a'.repeat(600) } }] });
    const { call, settled } = await leaveAfter(chat, more);
    await call.write(more);
    expect(await openCalls()).toBe(1);
    await call.write(more);
    expect(await openCalls()).toBe(0);
    await call.closed;
    expect(await settled()).toMatchObject({ outcome: 'aborted', estimated: true, outputTokens: 600 });
  });

  describe.each([
    ['responses', 'response.completed'],
    ['realtime?model=gpt-realtime', 'response.done'],
  ])('on a WebSocket at /%s', (path, lastType) => {
    const item = { type: 'function_call', id: 'fc', call_id: 'call', name: 'read_file', arguments: '{}' };
    const CALL = { type: 'response.output_item.done', response_id: 'resp', output_index: 0, item };
    const TEXT = { type: 'response.output_text.delta', response_id: 'resp', delta: 'a'.repeat(2_000) };

    async function closeAfter(last: object) {
      const accepted = new Promise<WebSocket>((resolve) => sockets.once('connection', resolve));
      const agent = await connect(governed, `/upstream/sockets/${path}`);
      const provider = await accepted;
      const closed = once(provider, 'close');
      const send = (event: object): void => provider.send(JSON.stringify(event));
      agent.send(CREATE);
      await once(provider, 'message');
      send({ type: 'response.created', response: { id: 'resp', status: 'in_progress' } });
      send(last);
      await agent.upTo(/created/);
      agent.socket.close(4_000);
      await agent.closed;
      await openCalls();
      return { send, closed };
    }

    it('is charged the reported usage, and then its close is forwarded', async () => {
      const { output: before = 0 } = await readUsed(governed);
      const { send, closed } = await closeAfter(CALL);
      const usage = { input_tokens: 9, output_tokens: 4_321 };
      send({ type: lastType, response: { id: 'resp', status: 'completed', output: [item], usage } });
      expect((await closed)[0]).toBe(4_000);
      await untilNothingOpen(governed);
      expect((await readUsed(governed)).output).toBe(before + 4_321);
    });

    it.each([TEXT, CALL])('ends the call if the model continues to write after $type', async (last) => {
      const { send, closed } = await closeAfter(last);
      send(TEXT);
      expect(await openCalls()).toBe(0);
      await closed;
    });
  });
});
