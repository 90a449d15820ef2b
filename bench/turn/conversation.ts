// An agent that sends its entire conversation in each turn, and then appends the response and a tool result to it.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { Agent as TlsAgent } from 'node:https';
import { finished } from 'node:stream/promises';
import type { TurnProxy } from './turn-proxy.ts';
import { API_KEY, argumentsOf, HISTORY, sourceCode, TEXT, type TurnApi } from './workload.ts';

/** The size of a tool result. Together with the response, each turn adds 9 KB. */
const RESULT_BYTES = 7_300;

/** Sends a request, and resolves to the body of its response. Rejects if the call fails. */
export type Post = (url: URL, headers: Readonly<Record<string, string>>, body: Buffer) => Promise<Buffer>;

/** With `post`, the conversation opens no connection of its own, and does not time the first event. */
type Target = Pick<TurnProxy, 'baseOf' | 'caller'> & { readonly post?: Post };

export class Conversation {
  /** For each turn, the milliseconds until the first bytes of the response's body. */
  readonly firstEventMs: number[] = [];
  /** The paths that LiteLLM has reported for the turns: `rust` or `python`. */
  readonly liteLlmPaths = new Set<string>();
  readonly #api: TurnApi;
  readonly #url: URL;
  readonly #words: Buffer;
  readonly #session = randomUUID();
  readonly #agent: Agent;
  readonly #post: Post | undefined;
  readonly #token: string | undefined;
  /** A request consists of `#settled`, `#latest` and `#end`. The next request repeats only `#settled` byte for byte. */
  readonly #settled: Buffer[];
  #latest: { readonly callId: string; readonly result: string } | undefined;
  readonly #end: Buffer;

  /** The first request has at least `startBytes`. */
  constructor(api: TurnApi, { baseOf, caller, post }: Target, startBytes = 0) {
    this.#agent = caller ? new TlsAgent({ keepAlive: true, ca: caller.ca }) : new Agent({ keepAlive: true });
    this.#post = post;
    this.#token = caller?.token;
    this.#api = api;
    this.#words = Buffer.from(api.wordEvents.join(''));
    this.#url = new URL(baseOf(api) + api.path);
    const [start = '', end = ''] = JSON.stringify(api.request(this.#session)).split(`,"${HISTORY}"`);
    this.#settled = [Buffer.from(start)];
    this.#end = Buffer.from(end);
    while (sizeOf(this.#body()) < startBytes) this.#add(`call_old${this.#settled.length}`);
  }

  /**
   * Runs turns sequentially.
   *
   * @throws If a response is incomplete.
   */
  async talk(turns: number): Promise<void> {
    for (let turn = 0; turn < turns; turn++) this.#add(this.#readCallId(await this.#send()));
  }

  close(): void {
    this.#agent.destroy();
  }

  #add(callId: string): void {
    this.#settled.push(this.#toMessages(false));
    const own = this.#api.resultOf?.(`${this.#session.slice(0, 8)}/${callId}`, RESULT_BYTES);
    this.#latest = { callId, result: own ?? sourceCode(callId, RESULT_BYTES) };
  }

  #toMessages(isLatest: boolean): Buffer {
    const messages = this.#latest
      ? this.#api.exchange(this.#latest.callId, this.#latest.result, isLatest)
      : [];
    return Buffer.from(messages.map((message) => `,${JSON.stringify(message)}`).join(''));
  }

  #body(): readonly Buffer[] {
    return [...this.#settled, this.#toMessages(true), this.#end];
  }

  async #send(): Promise<Buffer> {
    const body = this.#body();
    const apiHeaders = this.#api.headers(this.#session, this.#token ?? API_KEY);
    if (this.#post) return this.#post(this.#url, apiHeaders, Buffer.concat(body));
    const headers = { 'content-type': 'application/json', 'content-length': sizeOf(body), ...apiHeaders };
    const fromMs = performance.now();
    const sent = request(this.#url, { method: 'POST', agent: this.#agent, headers });
    for (const piece of body) sent.write(piece);
    const response: IncomingMessage = (await once(sent.end(), 'response'))[0];
    const pieces: Buffer[] = [];
    const path = /^\w+/.exec(String(response.headers['x-litellm-gateway'] ?? ''))?.[0];
    if (path !== undefined) this.liteLlmPaths.add(path);
    response.once('data', () => this.firstEventMs.push(performance.now() - fromMs));
    await finished(response.on('data', (piece: Buffer) => pieces.push(piece)));
    const answer = Buffer.concat(pieces);
    if (response.statusCode !== 200)
      throw new Error(`${this.#url}: ${response.statusCode} ${answer.subarray(0, 500)}`);
    return answer;
  }

  #readCallId(answer: Buffer): string {
    // Parsing every event would saturate the load generator's core, so parse them only if a proxy has rewritten them.
    const wordsAt = answer.indexOf(this.#words.subarray(0, 200));
    const wordsEnd = wordsAt + this.#words.length;
    const said = answer.subarray(wordsAt, wordsEnd).equals(this.#words)
      ? TEXT + this.#readDeltas(answer.subarray(wordsEnd))
      : this.#readDeltas(answer);
    const callId = /call_\d+/.exec(said)?.[0] ?? '';
    if (said !== TEXT + (this.#api.argumentsOf ?? argumentsOf)(callId) || !answer.includes(this.#api.endMark))
      throw new Error(`${this.#url}: the answer is not whole; it ends with: ${answer.subarray(-500)}`);
    return callId;
  }

  #readDeltas(events: Buffer): string {
    return (
      events
        .toString()
        .split('\n')
        .filter((line) => line.startsWith('data: {'))
        // Each API knows the type of its own provider's events.
        .map((line) => this.#api.readDelta(JSON.parse(line.slice('data: '.length)) as never))
        .join('')
    );
  }
}

function sizeOf(pieces: readonly Buffer[]): number {
  return pieces.reduce((bytes, piece) => bytes + piece.length, 0);
}
