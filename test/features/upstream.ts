// One server that acts as the provider, the tool servers and the next hop of tunnels. It records what reaches it, and
// what the provider bills.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type WebSocket, WebSocketServer } from 'ws';
import {
  argumentsOf,
  type Call,
  type Fact,
  lacksOnlyUsage,
  PLAN_USED_PERCENT,
  requestsIn,
  responseIdOf,
  START_MS,
  startsJob,
  type Usage,
} from './model.ts';
import { type ModelRequest, toUsage } from './tariff.ts';
import { sleep } from './virtual-time.ts';

/** The header with the id of a request. A tunnel has the id in its port instead, above `FIRST_PORT`. */
export const ID_HEADER = 'x-request';
export const FIRST_PORT = 10_000;

/** The two parts of a response, and the request if it is a model call. */
type Answer = { head(): void; rest(): void; request?: ModelRequest | undefined };

type Job = { readonly request: ModelRequest; readonly endMs: number };

/** The text of every response, which is one token. A stream sends it together with the headers. */
const TEXT = 'Well.';
const MESSAGE = {
  type: 'message',
  id: 'msg',
  role: 'assistant',
  content: [{ type: 'output_text', text: TEXT }],
};

export class Upstream {
  /** The calls by the id of their request. */
  readonly calls: Call[] = [];
  readonly #record: (fact: Fact) => void;
  readonly #server = createServer({ noDelay: true, keepAliveTimeout: 0 });
  readonly #sockets = new WebSocketServer({ server: this.#server });
  readonly #busy = new Set<Socket>();
  readonly #asked = new Set<number>();
  readonly #jobs = new Map<number, Job>();

  constructor(record: (fact: Fact) => void) {
    this.#record = record;
    this.#server.on('request', (request, response) => void this.#serve(request, response));
    this.#sockets.on('connection', (socket, request) => this.#serveSocket(socket, request));
    this.#server.on('connect', ({ url = '' }, socket: Socket) => {
      socket.on('error', () => undefined).on('end', () => socket.destroy());
      socket.resume().write('HTTP/1.1 200 OK\r\n\r\n');
      void this.#play(Number(url.split(':')[1]) - FIRST_PORT, socket, {
        head: () => undefined,
        rest: () => socket.end('bye'),
      });
    });
  }

  async listen(): Promise<string> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get isBusy(): boolean {
    return this.#busy.size > 0;
  }

  /** Drops the connection of every in-flight request. */
  breakAll(): void {
    for (const socket of this.#busy) socket.destroy();
  }

  close(): void {
    this.breakAll();
    for (const socket of this.#sockets.clients) socket.terminate();
    this.#server.close().closeAllConnections();
  }

  async #play(id: number, socket: Socket, answer: Answer): Promise<void> {
    const { thinkMs = 0, restMs = 0, fails } = this.calls[id] ?? {};
    let begunAtMs = Number.POSITIVE_INFINITY;
    const end = (isOver: boolean): void => {
      if (!this.#busy.delete(socket.off('close', cut))) return;
      this.#record({ is: isOver && !fails ? 'done' : 'cut', id });
      // Headers that race with a disconnect count as not received.
      if (answer.request) this.#bill(id, answer.request, isOver, begunAtMs < Date.now());
    };
    const cut = (): void => end(false);
    this.#record({ is: 'left', id });
    this.#busy.add(socket.on('close', cut));
    if (thinkMs > 0) await sleep(thinkMs);
    if (socket.destroyed) return;
    this.#record({ is: 'head', id });
    answer.head();
    begunAtMs = Date.now();
    if (restMs > 0 && !this.#jobs.has(id)) await sleep(restMs);
    if (socket.destroyed) return;
    end(true);
    answer.rest();
  }

  /** `isOver` is true if the response was sent completely, and `hasBegun` if its headers were received. */
  #bill(id: number, request: ModelRequest, isOver: boolean, hasBegun: boolean): void {
    const call = this.calls[id] as Call;
    const { via, fails } = call;
    // A failed call is free if its client stayed connected to see the error. On a WebSocket, the error comes last.
    if (fails && (isOver || (hasBegun && via !== 'socket'))) return;
    const sentOutput = Number(hasBegun && (via === 'stream' || via === 'mistral'));
    const stops = !isOver && (via === 'stream' || via === 'socket');
    const { input, cached, output, micros } = this.#usageOf(id, request, stops ? sentOutput : undefined);
    const count = requestsIn(call);
    const usage = {
      input: count * input,
      cached: count * cached,
      output: count * output,
      micros: count * micros,
    };
    this.#record({ is: 'billed', id, usage, sentOutput });
  }

  #usageOf(id: number, request: ModelRequest, stoppedAt?: number): Usage {
    const { outputTokens = 30, isCached = false } = this.calls[id] ?? {};
    return toUsage(request, stoppedAt ?? outputTokens, isCached);
  }

  /** The model calls tools only in its first response to a request. Later ones follow a withheld call. */
  #toolCalls(id: number) {
    const uses = this.#asked.has(id) ? [] : (this.calls[id]?.uses ?? []);
    this.#asked.add(id);
    return uses.map(({ tool, amount }, at) => ({
      id: `call_${id}_${at}_`,
      name: tool,
      arguments: JSON.stringify(argumentsOf(amount)),
    }));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const id = Number(request.headers[ID_HEADER]);
    const body = JSON.parse((await text(request)) || '{}');
    const { fails, job } = this.calls[id] ?? {};
    const modelRequest: ModelRequest | undefined = 'model' in body ? body : body.requests?.[0].params;
    const type = body.stream && !fails ? 'text/event-stream' : 'application/json';
    let parts = ['', '{"error":{"message":"overloaded"}}'];
    if (job !== undefined) parts = ['', this.#fetch(id, job)];
    else if (!fails)
      parts = modelRequest ? this.#generate(id, modelRequest, body.stream) : ['', toToolResults(body)];
    await this.#play(id, request.socket, {
      request: modelRequest,
      head: () =>
        response
          .writeHead(fails ? 503 : 200, { 'content-type': type, ...toPlanHeaders(this.calls[id]) })
          .write(parts[0]),
      rest: () => response.end(parts[1]),
    });
  }

  #generate(id: number, request: ModelRequest, isStream: boolean): string[] {
    const call = this.calls[id] as Call;
    if (!startsJob(call)) return this.#chat(id, request, isStream);
    this.#jobs.set(id, { request, endMs: Date.now() + (call.thinkMs ?? 0) + (call.restMs ?? 0) });
    return ['', this.#running(id, request)];
  }

  /** The status of a job that has not ended. */
  #running(job: number, request: ModelRequest): string {
    const batch = { id: responseIdOf(job), type: 'message_batch', processing_status: 'in_progress' };
    const response = { ...toResponse(job, request, 'in_progress'), background: true };
    return JSON.stringify(this.calls[job]?.via === 'background' ? response : batch);
  }

  #fetch(id: number, job: number): string {
    const [call, { request, endMs }] = [this.calls[job] as Call, this.#jobs.get(job) as Job];
    if (Date.now() < endMs) return this.#running(job, request);
    this.#record({ is: 'fetched', id, job });
    if (call.via === 'background')
      return JSON.stringify({ ...this.#toCompleted(job, request, [MESSAGE]), background: true });
    const { input, cached, output } = this.#usageOf(job, request);
    const usage = { input_tokens: input, cache_read_input_tokens: cached, output_tokens: output };
    const message = { type: 'message', model: request.model, content: [{ type: 'text', text: TEXT }], usage };
    const toLine = (at: number) =>
      JSON.stringify({ custom_id: `r${at}`, result: { type: 'succeeded', message } });
    return Array.from({ length: requestsIn(call) }, (_, at) => `${toLine(at)}\n`).join('');
  }

  #toCompleted(id: number, request: ModelRequest, items: object[]): object {
    const { input, cached, output } = this.#usageOf(id, request);
    const usage = {
      input_tokens: input + cached,
      input_tokens_details: { cached_tokens: cached },
      output_tokens: output,
    };
    return { ...toResponse(id, request, 'completed'), output: items, usage };
  }

  #chat(id: number, request: ModelRequest, isStream: boolean): string[] {
    const { model } = request;
    const calls = this.#toolCalls(id).map(({ id, ...named }, index) => ({
      index,
      id,
      type: 'function',
      function: named,
    }));
    const finish_reason = calls.length > 0 ? 'tool_calls' : 'stop';
    const { input, cached, output } = this.#usageOf(id, request);
    const usage = {
      prompt_tokens: input + cached,
      prompt_tokens_details: { cached_tokens: cached },
      completion_tokens: output,
    };
    const said = { role: 'assistant', content: TEXT };
    if (!isStream) {
      const message = { ...said, ...(calls.length > 0 && { tool_calls: calls }) };
      const choices = [{ index: 0, message, finish_reason }];
      return [' ', JSON.stringify({ id: 'chat', object: 'chat.completion', model, choices, usage })];
    }
    const event = (fields: object) =>
      `data: ${JSON.stringify({ id: 'chat', object: 'chat.completion.chunk', model, ...fields })}\n\n`;
    const delta = (delta: object, end: string | null = null) =>
      event({ choices: [{ index: 0, delta, finish_reason: end }] });
    const rest = [...calls.map((call) => delta({ tool_calls: [call] })), delta({}, finish_reason)];
    const first = lacksOnlyUsage(this.calls[id] as Call) ? rest.splice(0) : [];
    return [delta(said) + first.join(''), `${rest.join('')}${event({ choices: [], usage })}data: [DONE]\n\n`];
  }

  #serveSocket(socket: WebSocket, upgrade: IncomingMessage): void {
    const id = Number(upgrade.headers[ID_HEADER]);
    const send = (type: string, fields: object): void => socket.send(JSON.stringify({ type, ...fields }));
    socket.on('error', () => undefined);
    socket.on('message', (message) => {
      const request: ModelRequest = JSON.parse(String(message));
      const output = [
        MESSAGE,
        ...this.#toolCalls(id).map((call, at) => ({
          ...call,
          type: 'function_call',
          id: `fc${at}`,
          call_id: call.id,
        })),
      ];
      const head = (): void => {
        send('response.created', { response: toResponse(id, request, 'in_progress') });
        if (lacksOnlyUsage(this.calls[id] as Call)) send('response.output_text.done', { text: TEXT });
      };
      const rest = (): void => {
        for (const [output_index, item] of output.entries())
          for (const step of ['added', 'done']) send(`response.output_item.${step}`, { output_index, item });
        send('response.completed', { response: this.#toCompleted(id, request, output) });
      };
      const fail = () => send('error', { status: 503, error: { message: 'overloaded' } });
      const answer = this.calls[id]?.fails ? { head: () => undefined, rest: fail } : { head, rest };
      const primary = toPlanWindow(this.calls[id]);
      const begin = (): void => {
        if (primary !== undefined) send('codex.rate_limits', { rate_limits: { primary } });
        answer.head();
      };
      void this.#play(id, upgrade.socket, { ...answer, head: begin, request });
    });
  }
}

function toPlanWindow({ planResetMs }: Partial<Call> = {}): object | undefined {
  if (planResetMs === undefined) return undefined;
  return { used_percent: PLAN_USED_PERCENT, window_minutes: 300, reset_at: (START_MS + planResetMs) / 1_000 };
}

function toPlanHeaders(call: Call | undefined): object {
  const fields = Object.entries(toPlanWindow(call) ?? {});
  return Object.fromEntries(
    fields.map(([name, value]) => [`x-codex-primary-${name.replace('_', '-')}`, value]),
  );
}

function toResponse(id: number, { model }: ModelRequest, status: string): object {
  return { id: responseIdOf(id), object: 'response', model, status, output: [] };
}

/** The response of a tool server to one message, or to a list of them. */
function toToolResults(body: { id: unknown } | { id: unknown }[]): string {
  const result = ({ id }: { id: unknown }) => ({ jsonrpc: '2.0', id, result: { content: [] } });
  return JSON.stringify(Array.isArray(body) ? body.map(result) : result(body));
}
