// A real sidecar with real sockets, in virtual time.

import { createServer, type IncomingHttpHeaders, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Clock } from '../../../lib/runtime/clock.ts';
import { within } from '../../../lib/runtime/wait.ts';
import { readLogLines } from '../../../sidecar/observe/records/log-file.ts';
import type { DecisionLine, SettleLine } from '../../../sidecar/observe/records/log-line.ts';
import { everyUpstream } from '../../sidecar/front-ends/http/scripted-upstream.ts';
import { type Governed, startGoverned } from '../../sidecar/governed.ts';
import { advance, inVirtualTime } from '../../time/virtual-time.ts';

/** A request, and how the provider responds to it. */
export type Sent = {
  readonly path: string;
  readonly body: object;
  readonly headers?: Readonly<Record<string, string>>;
  readonly inputTokens: number;
  readonly outputTokens: number;
  readonly durationMs: number;
};

export type Answered = { readonly status: number; readonly headers: IncomingHttpHeaders };

export type VirtualSidecar = {
  /** Milliseconds since the start. */
  readonly nowMs: () => number;
  /** Schedules a call `afterMs` from now. */
  send(afterMs: number, sent: Sent, answered?: (answer: Answered) => void): void;
};

type Options = {
  readonly policies: string;
  readonly log: string;
  readonly startMs: number;
  readonly forMs?: number;
};

/** The prefix of every prompt. */
export const CANARY = 'canary-prompt-x ';

/**
 * A model call with four bytes for each token. A log has the tokens of a prompt but not its size, and a simulation
 * assumes this ratio.
 */
export function chat(
  agent: string,
  inputTokens: number,
  more: object = {},
): Pick<Sent, 'path' | 'body' | 'inputTokens'> {
  const content = CANARY + 'the '.repeat(inputTokens - CANARY.length / 4);
  const body = { model: 'gpt-4o', messages: [{ role: 'user', content }], ...more };
  return { path: `/@${agent}/openai/v1/chat/completions`, body, inputTokens };
}

/** Returns the decisions in a log, and the settlement of each allowed call by id. */
export async function readLog(
  path: string,
): Promise<{ decisions: DecisionLine[]; ends: Map<string, SettleLine> }> {
  const decisions: DecisionLine[] = [];
  const ends = new Map<string, SettleLine>();
  for (const line of (await Array.fromAsync(readLogLines(path))).flat())
    if (line.event === 'decision') decisions.push(line);
    else ends.set(line.id, line);
  return { decisions, ends };
}

/** Runs the calls that `script` sends until idle or for `forMs`, and writes the decision log to `log`. */
export async function playVirtually(
  { policies, log, startMs, forMs }: Options,
  script: (sidecar: VirtualSidecar) => void,
): Promise<void> {
  await inVirtualTime(startMs, async (clock) => {
    const world = new World(clock);
    try {
      await world.start(policies, log);
      script(world);
      await (forMs === undefined ? world.ended : within(clock, forMs, world.ended));
    } finally {
      await world.close();
    }
  });
}

class World implements VirtualSidecar {
  readonly #clock: Clock;
  /** The requests and responses that are not due yet. */
  readonly #scheduled = new Set<() => void>();
  readonly #end = Promise.withResolvers<void>();
  /** Resolves when no call is open or scheduled. */
  readonly ended = this.#end.promise;
  readonly #provider = createServer((incoming, response) => {
    void text(incoming).then((body) => this.#receive(incoming.headers, body, response));
  });
  #governed: Governed | undefined;
  readonly #open = new Set<{ destroy(): void }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  readonly nowMs = (): number => this.#clock.nowMs();

  async start(policies: string, decisionLog: string): Promise<void> {
    await new Promise<void>((resolve) => this.#provider.listen(0, '127.0.0.1', resolve));
    const url = `http://127.0.0.1:${(this.#provider.address() as AddressInfo).port}`;
    this.#governed = await startGoverned({
      policies,
      settings: { decisionLog, upstreams: everyUpstream({ url }) },
    });
  }

  send(afterMs: number, { path, body, headers, ...use }: Sent, answered?: (answer: Answered) => void): void {
    this.#after(afterMs, () => {
      const all = { 'content-type': 'application/json', 'x-use': JSON.stringify(use), ...headers };
      const sent = request(
        `${this.#governed?.url}${path}`,
        { method: 'POST', headers: all, agent: false },
        (answer) => {
          answer.resume().on('end', () => {
            this.#open.delete(sent);
            answered?.({ status: answer.statusCode ?? 0, headers: answer.headers });
            if (this.#open.size + this.#scheduled.size === 0) this.#end.resolve();
          });
        },
      );
      this.#open.add(sent);
      sent.on('error', () => undefined).end(JSON.stringify(body));
    });
  }

  async close(): Promise<void> {
    this.#scheduled.clear();
    for (const sent of this.#open) sent.destroy();
    this.#provider.closeAllConnections();
    this.#provider.close();
    await this.#governed?.close();
  }

  /** Events of the same millisecond happen one by one, after the sidecar's timers. */
  #after(afterMs: number, act: () => void): void {
    this.#scheduled.add(act);
    void advance(afterMs).then(() => this.#scheduled.delete(act) && act());
  }

  #receive(headers: IncomingHttpHeaders, body: string, response: ServerResponse): void {
    const { inputTokens, outputTokens, durationMs } = JSON.parse(String(headers['x-use'])) as Sent;
    const {
      id,
      model,
      max_completion_tokens: cap = outputTokens,
    } = JSON.parse(body) as {
      id?: number;
      model?: string;
      max_completion_tokens?: number;
    };
    const usage = { prompt_tokens: inputTokens, completion_tokens: Math.min(cap, outputTokens) };
    this.#after(durationMs, () => {
      response.writeHead(200, { 'content-type': 'application/json', connection: 'close' });
      const choices = [{ index: 0, finish_reason: cap < outputTokens ? 'length' : 'stop' }];
      const ofTool = { jsonrpc: '2.0', id, result: { content: [] } };
      response.end(JSON.stringify(id === undefined ? { model, choices, usage } : ofTool));
    });
  }
}
