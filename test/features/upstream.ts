// One server that plays the provider, the tool servers and the next hop of tunnels. It records what reaches it.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { type WebSocket, WebSocketServer } from 'ws';
import { type Call, type Fact, USAGE } from './model.ts';
import { sleep } from './virtual-time.ts';

/** The header with the id of a request. A tunnel has the id in its port instead, above `FIRST_PORT`. */
export const ID_HEADER = 'x-request';
export const FIRST_PORT = 10_000;

/** The two parts of an answer. */
type Answer = { head(): void; rest(): void };

export class Upstream {
  /** The calls by the id of their request. */
  readonly calls: Call[] = [];
  readonly #record: (fact: Fact) => void;
  readonly #server = createServer({ noDelay: true, keepAliveTimeout: 0 });
  readonly #sockets = new WebSocketServer({ server: this.#server });
  readonly #busy = new Set<Socket>();
  readonly #asked = new Set<number>();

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

  /** Breaks the connection of each request that it works on. */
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
    const end = (is: 'done' | 'cut'): void => {
      if (this.#busy.delete(socket.off('close', cut))) this.#record({ is, id });
    };
    const cut = (): void => end('cut');
    this.#record({ is: 'left', id });
    this.#busy.add(socket.on('close', cut));
    if (thinkMs > 0) await sleep(thinkMs);
    if (socket.destroyed) return;
    this.#record({ is: 'head', id });
    answer.head();
    if (restMs > 0) await sleep(restMs);
    if (socket.destroyed) return;
    end(fails ? 'cut' : 'done');
    answer.rest();
  }

  /** The model calls tools only in its first answer to a request. Later ones follow a withheld call. */
  #toolCalls(id: number) {
    const uses = this.#asked.has(id) ? [] : (this.calls[id]?.uses ?? []);
    this.#asked.add(id);
    return uses.map(({ tool, amount }, at) => ({
      id: `call_${id}_${at}_`,
      name: tool,
      arguments: JSON.stringify({ amount }),
    }));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const id = Number(request.headers[ID_HEADER]);
    const body = JSON.parse(await text(request));
    const { via, fails } = this.calls[id] ?? {};
    const isStream = via === 'stream' && !fails;
    const type = isStream ? 'text/event-stream' : 'application/json';
    const result = (message: { id: unknown }) => ({
      jsonrpc: '2.0',
      id: message.id,
      result: { content: [] },
    });
    let parts = ['', JSON.stringify(Array.isArray(body) ? body.map(result) : result(body))];
    if (fails) parts = ['', '{"error":{"message":"overloaded"}}'];
    else if (via === 'chat' || via === 'stream') parts = this.#chat(id, body.model, isStream);
    await this.#play(id, request.socket, {
      head: () => response.writeHead(fails ? 503 : 200, { 'content-type': type }).write(parts[0]),
      rest: () => response.end(parts[1]),
    });
  }

  #chat(id: number, model: string, isStream: boolean): string[] {
    const calls = this.#toolCalls(id).map(({ id, ...named }, index) => ({
      index,
      id,
      type: 'function',
      function: named,
    }));
    const finish_reason = calls.length > 0 ? 'tool_calls' : 'stop';
    const usage = { prompt_tokens: USAGE.input, completion_tokens: USAGE.output };
    const said = { role: 'assistant', content: 'Well.' };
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
    return [delta(said), `${rest.join('')}${event({ choices: [], usage })}data: [DONE]\n\n`];
  }

  #serveSocket(socket: WebSocket, request: IncomingMessage): void {
    const id = Number(request.headers[ID_HEADER]);
    const send = (type: string, fields: object): void => socket.send(JSON.stringify({ type, ...fields }));
    socket.on('error', () => undefined);
    socket.on('message', (message) => {
      const response = { id: `resp_${id}`, object: 'response', model: JSON.parse(String(message)).model };
      const content = [{ type: 'output_text', text: 'Well.' }];
      const output = [
        { type: 'message', id: 'msg', role: 'assistant', content },
        ...this.#toolCalls(id).map((call, at) => ({
          ...call,
          type: 'function_call',
          id: `fc${at}`,
          call_id: call.id,
        })),
      ];
      const usage = { input_tokens: USAGE.input, output_tokens: USAGE.output };
      const head = () =>
        send('response.created', { response: { ...response, status: 'in_progress', output: [] } });
      const rest = (): void => {
        for (const [output_index, item] of output.entries())
          for (const step of ['added', 'done']) send(`response.output_item.${step}`, { output_index, item });
        send('response.completed', { response: { ...response, status: 'completed', output, usage } });
      };
      const fail = () => send('error', { status: 503, error: { message: 'overloaded' } });
      const answer = this.calls[id]?.fails ? { head: () => undefined, rest: fail } : { head, rest };
      void this.#play(id, request.socket, answer);
    });
  }
}
