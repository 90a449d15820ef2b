// The clients of each front end. Each sends one request, and reports how it ended.

import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import type { Socket } from 'node:net';
import { WebSocket } from 'ws';
import { CallKind } from '../../proto/gen/flyball/v1/call_pb.ts';
import { LimitsService } from '../../proto/gen/flyball/v1/limits_service_pb.ts';
import { failureOf, LimitsClient } from '../sidecar/front-ends/grpc/limits-client.ts';
import {
  argumentsOf,
  type Call,
  capOf,
  type Denial,
  type Ending,
  type Fact,
  isModelCall,
  modelOf,
  requestsIn,
  responseIdOf,
  UPSTREAMS,
} from './model.ts';
import { FIRST_PORT, ID_HEADER } from './upstream.ts';
import { tokenHeaderOf } from './user-tokens.ts';
import { sleep } from './virtual-time.ts';

export type Sending = {
  readonly id: number;
  readonly caller: number;
  readonly call: Call;
  /** The numbers of earlier denials and responses for this caller. */
  readonly retries: number;
  readonly turns: number;
  readonly port: number;
  readonly grpcTarget: string;
  readonly signal: AbortSignal;
  record(fact: Fact): void;
};

export function send(sending: Sending): Promise<Ending> {
  const { via } = sending.call;
  if (via === 'grpc') return reserve(sending);
  return new Promise((end) => {
    sending.signal.addEventListener('abort', () => end({ how: 'aborted' }));
    (via === 'socket' ? overSocket : overHttp)(sending, end);
  });
}

function headersOf({ id, call, retries }: Sending): Record<string, string> {
  return {
    [ID_HEADER]: String(id),
    'content-type': 'application/json',
    authorization: 'Bearer key',
    'flyball-user': call.user,
    'flyball-session': call.session,
    ...tokenHeaderOf(call),
    ...(call.tag && { 'flyball-tag-project': call.tag }),
    'x-stainless-retry-count': String(retries),
    ...(call.timeoutS && { 'x-stainless-timeout': String(call.timeoutS) }),
    ...(call.via === 'task' && { prefer: 'respond-async' }),
    ...(call.via === 'tunnel' && { 'proxy-authorization': `Basic ${btoa(`${call.agent}:`)}` }),
  };
}

function messagesOf({ caller, turns }: Sending): object[] {
  const turn = [
    { role: 'assistant', content: 'Well.' },
    { role: 'user', content: 'Go on.' },
  ];
  const task = `Job ${caller}: read the report of this week, and do what it asks for.`;
  return [{ role: 'user', content: task }, ...Array.from({ length: turns }, () => turn).flat()];
}

function toResponseRequest(sending: Sending): object {
  return { model: modelOf(sending.call), max_output_tokens: capOf(sending.call), input: messagesOf(sending) };
}

/** The path below the agent's base URL, and the body. */
function requestOf(sending: Sending): [string, unknown] {
  const { call } = sending;
  const { via, uses, job = 0 } = call;
  if (via === 'poll') return [`openai/v1/responses/${responseIdOf(job)}`, undefined];
  if (via === 'results') return [`anthropic/v1/messages/batches/${responseIdOf(job)}/results`, undefined];
  if (via === 'background')
    return ['openai/v1/responses', { ...toResponseRequest(sending), background: true }];
  const params = { model: modelOf(call), max_tokens: capOf(call), messages: messagesOf(sending) };
  const requests = Array.from({ length: requestsIn(call) }, (_, at) => ({ custom_id: `r${at}`, params }));
  if (via === 'messageBatch') return ['anthropic/v1/messages/batches', { requests }];
  if (isModelCall(call))
    return [`${UPSTREAMS[via]}/v1/chat/completions`, { ...params, stream: via !== 'chat' }];
  if (via !== 'mcp') return [`upstream/bank/${uses[0]?.tool}`, argumentsOf(uses[0]?.amount)];
  const batch = uses.map(({ tool, amount }, id) => ({
    jsonrpc: '2.0',
    id,
    method: 'tools/call',
    params: { name: tool, arguments: argumentsOf(amount) },
  }));
  return [`upstream/${UPSTREAMS.mcp}`, batch.length === 1 ? batch[0] : batch];
}

/** Collects what the agent gets, and records each tool call when it first appears. */
function createReader({ id, call, record }: Sending) {
  const unseen = new Map(call.uses.map((use, at) => [`call_${id}_${at}_`, use]));
  const reader = {
    text: '',
    add(piece: unknown): void {
      reader.text += String(piece);
      for (const [name, use] of unseen)
        if (reader.text.includes(name) && unseen.delete(name)) record({ is: 'tool', id, use });
    },
  };
  return reader;
}

/** Every object, at any depth, in a JSON document, an event stream or JSON lines. */
function mapsIn(text: string): Record<string, unknown>[] {
  const maps: Record<string, unknown>[] = [];
  for (const [json] of text.matchAll(/\[?\{.*\}\]?/g))
    JSON.parse(json, (_, value) => {
      if (typeof value === 'object' && value !== null) maps.push(value);
      return value;
    });
  return maps;
}

function endingOf(text: string, call: Call): Ending {
  const maps = mapsIn(text);
  const denial = maps.find((map) => 'decisionId' in map && 'class' in map) as Denial | undefined;
  const results = maps.filter((map) => 'jsonrpc' in map);
  const answers = call.uses.map((_, id) => results.filter((map) => map.id === id).length);
  const counted = call.via === 'mcp' && results.length > 0 ? { answers } : {};
  const notice = text.match(/\[The tool [^\]]*\]/g)?.join(' ');
  return denial
    ? { how: 'denied', denial, text, ...counted }
    : { how: 'answered', ...(notice && { text: notice }), ...counted };
}

function readResponse(sending: Sending, response: IncomingMessage, end: (ending: Ending) => void): void {
  const reader = createReader(sending);
  response.on('data', reader.add).on('error', () => end({ how: 'broken' }));
  response.on('end', () =>
    end(response.statusCode === 202 ? { how: 'task' } : endingOf(reader.text, sending.call)),
  );
}

function overHttp(sending: Sending, end: (ending: Ending) => void): void {
  const { id, call, port, signal } = sending;
  const [path, body] = requestOf(sending);
  const target =
    call.via === 'tunnel'
      ? { method: 'CONNECT', path: `${UPSTREAMS.tunnel}:${FIRST_PORT + id}` }
      : { method: body === undefined ? 'GET' : 'POST', path: `/@${call.agent}/${path}` };
  const sent: ClientRequest = request({
    host: '127.0.0.1',
    port,
    agent: false,
    signal,
    headers: headersOf(sending),
    ...target,
  });
  sent.on('error', () => end({ how: 'broken' }));
  sent.on('response', (response) => readResponse(sending, response, end));
  sent.on('connect', ({ statusCode }, socket: Socket, first) => {
    const reader = createReader(sending);
    reader.add(first);
    signal.addEventListener('abort', () => socket.resetAndDestroy());
    socket.on('data', reader.add).on('error', () => undefined);
    socket.on('close', () => end(endingOf(reader.text, call)));
    // The sidecar waits for the first bytes, to tell plain HTTP from other protocols.
    if (statusCode === 200) socket.write('\x16hello');
  });
  sent.setNoDelay(true);
  sent.end(call.via === 'tunnel' ? undefined : JSON.stringify(body)?.padEnd(call.isLarge ? 3e6 : 0));
}

function overSocket(sending: Sending, end: (ending: Ending) => void): void {
  const { call, port, signal } = sending;
  const url = `ws://127.0.0.1:${port}/@${call.agent}/openai/v1/responses`;
  const socket = new WebSocket(url, { headers: headersOf(sending) });
  const reader = createReader(sending);
  const create = { type: 'response.create', ...toResponseRequest(sending) };
  let answers = 0;
  signal.addEventListener('abort', () => socket.terminate());
  socket.on('open', () => socket.send(JSON.stringify(create))).on('error', () => undefined);
  socket.on('unexpected-response', (_, response) => readResponse(sending, response, end));
  socket.on('message', (message) => {
    reader.add(`${message}\n`);
    if (!/^(error|response\.(completed|failed|incomplete))$/.test(JSON.parse(String(message)).type)) return;
    answers += 1;
    socket.close();
  });
  socket.on('close', () =>
    end(answers === 0 ? { how: 'broken' } : { ...endingOf(reader.text, call), answers: [answers] }),
  );
}

/** The program does the work itself, so the call counts as sent when its reservation arrives. */
async function reserve({ id, call, grpcTarget, retries, signal, record }: Sending): Promise<Ending> {
  const client = new LimitsClient(grpcTarget, { 'grpc.enable_http_proxy': 0 });
  const { agent, user, session, uses, timeoutS, thinkMs = 0 } = call;
  const [tool, args] = [uses[0]?.tool ?? '', argumentsOf(uses[0]?.amount)];
  const tags: Record<string, string> = call.tag === undefined ? {} : { project: call.tag };
  const asked = { kind: CallKind.TOOL, agent, user, session, tool, args, tags, upstream: UPSTREAMS.grpc };
  const deadline = timeoutS === undefined ? {} : { deadline: Date.now() + timeoutS * 1_000 };
  const sent = client.send(LimitsService.method.reserve, { call: asked, attempt: retries }, deadline);
  signal.addEventListener('abort', sent.cancel);
  try {
    const { reservationId } = await sent.response;
    record({ is: 'left', id });
    await sleep(thinkMs);
    record({ is: 'done', id });
    if (!signal.aborted) await client.settle({ reservationId });
    return { how: signal.aborted ? 'aborted' : 'answered' };
  } catch (error) {
    return signal.aborted ? { how: 'aborted' } : toGrpcEnding(error);
  } finally {
    client.close();
  }
}

function toGrpcEnding(error: unknown): Ending {
  const { backpressure, details } = failureOf(error);
  if (backpressure === undefined) return { how: 'broken' };
  const { reason, executed, retryAfterMs, policy, violations } = backpressure;
  const [limit] = violations.map(({ quota, remaining, requested }) => ({
    quota: Number(quota),
    remaining: Number(remaining),
    requested: Number(requested),
  }));
  const denial: Denial = {
    class: backpressure.class,
    reason,
    executed,
    retryAfterMs: retryAfterMs === undefined ? null : Number(retryAfterMs),
    policy: policy ? { name: policy.name, limit: policy.limit || null } : null,
    limit: limit ?? null,
  };
  return { how: 'denied', denial, text: details };
}
