// Relays messages between an MCP client and a stdio server. A counted line is forwarded unchanged once every sidecar
// allows it.

import type { Readable, Writable } from 'node:stream';
import { setTimeout as pause } from 'node:timers/promises';
import { isMap } from '../../core/common/plain-value.ts';
import { isFree, readMcp } from '../../sidecar/mcp/message.ts';
import { DENIED, takesToolResult, toErrorResult } from '../../sidecar/mcp/own-responses.ts';
import { readJson } from '../../sidecar/protocol/http/json-body.ts';
import { exactKeyOf, type RpcId, readIds, roundedKeyOf } from '../../sidecar/protocol/http/json-rpc.ts';
import { type JsonObject, parseJson } from '../../sidecar/protocol/json/json.ts';
import { JsonScan } from '../../sidecar/protocol/json/json-scan.ts';
import { readLines, withoutInnerReturns } from './lines.ts';
import type { MessageDecision, SidecarClient } from './sidecar-client.ts';

const MAX_LINE_BYTES = 128 * 1_024 * 1_024;

/** Maximum open calls. Each has its own connection to the sidecar. */
const MAX_OPEN = 512;

/**
 * Messages keep their order, except that later messages overtake a held call after this time. The time is divided by
 * the number of waiting calls, so that even MAX_OPEN calls delay a cancellation by less than two seconds.
 */
const IN_ORDER_MS = 250;

/** The client or the server. */
export type Peer = { readonly from: Readable; readonly to: Writable };

export type RelayParts = {
  readonly client: Peer;
  readonly server: Peer;
  /** The sidecars decide in this order. The first that does not allow a call ends the sequence. */
  readonly sidecars: readonly SidecarClient[];
  warn(problem: string): void;
};

/** A line that is being decided or executed, with the ids of its requests that have no response yet. */
type OpenLine = { ids: readonly RpcId[]; readonly ending: AbortController };

/** A request or a response. */
type IdentifiedMessage = JsonObject & { readonly id: RpcId };

type AskedLine = { readonly requests: readonly IdentifiedMessage[]; readonly isBatch: boolean };

export class Relay {
  readonly #parts: RelayParts;
  readonly #open = new Set<OpenLine>();
  readonly #deciding = new Set<Promise<void>>();

  constructor(parts: RelayParts) {
    this.#parts = parts;
  }

  /** Resolves when the server's output has ended and is fully relayed. No call is open then. Never rejects. */
  async run(): Promise<void> {
    const { client, server } = this.#parts;
    // A stream error ends that side. The other side notices when its own input ends.
    const ignore = (): void => undefined;
    client.to.on('error', ignore);
    server.to.on('error', ignore);
    void this.#readClient()
      .catch(ignore)
      .then(() => server.to.end());
    await this.#readServer().catch(ignore);
    client.from.destroy();
    for (const open of this.#open) this.#close(open);
  }

  async #readClient(): Promise<void> {
    const { client, warn } = this.#parts;
    for await (const line of readLines(client.from, MAX_LINE_BYTES)) {
      if (client.from.readableAborted) return;
      if (line === undefined) warn(tooLong('client'));
      else await this.#fromClient(withoutInnerReturns(line));
    }
    await Promise.all(this.#deciding);
  }

  async #fromClient(line: Buffer): Promise<void> {
    const json = readJson(line);
    const read = readMcp(json);
    const messages = read.kind === 'mcp' ? read.body.messages : [];
    for (const { cancels } of messages) if (cancels !== undefined) this.#end(cancels, exactKeyOf);
    const isCounted =
      read.kind === 'unreadable' ? /\S/.test(line.toString('latin1')) : !messages.every(isFree);
    if (!isCounted) return send(this.#parts.server, line);
    const value = json?.value ?? parseJson(line);
    const asked = { requests: messagesIn(line, value).filter(isRequest), isBatch: Array.isArray(value) };
    if (this.#open.size >= MAX_OPEN)
      return this.#fail(
        asked,
        `${MAX_OPEN} calls are open. The call was not executed. Repeat it when some have ended.`,
      );
    const deciding = this.#decide(line, asked).finally(() => this.#deciding.delete(deciding));
    this.#deciding.add(deciding);
    await Promise.race([deciding, pause(IN_ORDER_MS / this.#deciding.size, undefined, { ref: false })]);
  }

  async #decide(line: Buffer, asked: AskedLine): Promise<void> {
    const { client, server } = this.#parts;
    const open = { ids: asked.requests.map(({ id }) => id), ending: new AbortController() };
    this.#open.add(open);
    const decision = await this.#askAll(line, open.ending.signal);
    if (open.ending.signal.aborted) return;
    if (decision.kind === 'allowed') await send(server, line);
    else if (decision.kind === 'answered') await send(client, `${decision.response}\n`);
    else await this.#fail(asked, decision.problem);
    if (decision.kind !== 'allowed' || open.ids.length === 0) this.#close(open);
  }

  async #askAll(line: Buffer, ended: AbortSignal): Promise<MessageDecision> {
    for (const sidecar of this.#parts.sidecars) {
      const decision = await sidecar.decide(line, ended);
      if (decision.kind !== 'allowed') return decision;
    }
    return { kind: 'allowed' };
  }

  async #fail({ requests, isBatch }: AskedLine, problem: string): Promise<void> {
    this.#parts.warn(problem);
    const responses = requests.map(({ id, method, params }) =>
      method === 'tools/call' && takesToolResult(params)
        ? { jsonrpc: '2.0', id, result: toErrorResult(problem) }
        : { jsonrpc: '2.0', id, error: { code: DENIED, message: problem } },
    );
    if (responses.length > 0)
      await send(this.#parts.client, `${JSON.stringify(isBatch ? responses : responses[0])}\n`);
  }

  async #readServer(): Promise<void> {
    const { server, warn } = this.#parts;
    for await (const line of readLines(server.from, MAX_LINE_BYTES)) {
      if (line === undefined) warn(tooLong('server'));
      else await this.#fromServer(line);
    }
  }

  async #fromServer(line: Buffer): Promise<void> {
    const { client, sidecars } = this.#parts;
    // The server numbers its own requests independently, so only responses are matched with the client's ids.
    const responses = messagesIn(line, parseJson(line)).filter((message) => !isRequest(message));
    for (const { id } of responses) this.#end(id, exactKeyOf) ?? this.#end(id, roundedKeyOf);
    const hasList = responses.some(
      ({ result }) => isMap(result) && ('tools' in result || 'resources' in result),
    );
    let edited = line;
    if (hasList) for (const sidecar of sidecars) edited = await sidecar.edit(edited);
    await send(client, edited);
  }

  /** Ends the oldest request whose id has the same key, because it was answered or cancelled. Returns its line. */
  #end(id: RpcId, keyOf: (id: RpcId) => string): OpenLine | undefined {
    const key = keyOf(id);
    for (const open of this.#open) {
      const others = open.ids.filter((each) => keyOf(each) !== key);
      if (others.length === open.ids.length) continue;
      open.ids = others;
      if (others.length === 0) this.#close(open);
      return open;
    }
    return undefined;
  }

  #close(open: OpenLine): void {
    this.#open.delete(open);
    open.ending.abort();
  }
}

/** `value` is the parsed line. */
function messagesIn(line: Buffer, value: unknown): IdentifiedMessage[] {
  const ids = readIds({ value, scan: new JsonScan(line) });
  return [value].flat().flatMap((message, at) => {
    const id = ids[at];
    return isMap(message) && id !== undefined ? [{ ...message, id }] : [];
  });
}

function isRequest({ method }: IdentifiedMessage): boolean {
  return method !== undefined;
}

/** Resolves when the bytes are flushed, or the peer has closed. */
function send({ to }: Peer, bytes: Buffer | string): Promise<void> {
  return new Promise((resolve) => to.write(bytes, () => resolve()));
}

function tooLong(side: string): string {
  return `A message of the ${side} was dropped: it is longer than ${MAX_LINE_BYTES} bytes.`;
}
