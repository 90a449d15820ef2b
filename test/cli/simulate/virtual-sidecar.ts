// A real sidecar with real sockets and fake timers. Time advances only when every call is complete, held or at the
// provider.

import { createServer, type IncomingHttpHeaders, request, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { performance } from 'node:perf_hooks';
import { text } from 'node:stream/consumers';
import { vi } from 'vitest';
import { readLogLines } from '../../../sidecar/observe/records/log-file.ts';
import type { DecisionLine, SettleLine } from '../../../sidecar/observe/records/log-line.ts';
import { everyUpstream } from '../../sidecar/front-ends/http/scripted-upstream.ts';
import { type Governed, startGoverned } from '../../sidecar/governed.ts';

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
  for await (const line of readLogLines(path))
    if (line.event === 'decision') decisions.push(line);
    else ends.set(line.id, line);
  return { decisions, ends };
}

/** Runs the calls that `script` sends until idle or for `forMs`, and writes the decision log to `log`. */
export async function playVirtually(
  { policies, log, startMs, forMs = Number.POSITIVE_INFINITY }: Options,
  script: (sidecar: VirtualSidecar) => void,
): Promise<void> {
  vi.useFakeTimers({
    toFake: ['Date', 'setTimeout', 'clearTimeout', 'setInterval', 'clearInterval'],
    now: startMs,
  });
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => Date.now() - startMs);
  const world = new World(startMs);
  try {
    await world.start(policies, log);
    script(world);
    await world.run(forMs);
  } finally {
    await world.close();
    clock.mockRestore();
    vi.useRealTimers();
  }
}

class World implements VirtualSidecar {
  readonly #startMs: number;
  readonly #agenda: { atMs: number; act(): void }[] = [];
  readonly #provider = createServer((incoming, response) => {
    void text(incoming).then((body) => this.#receive(incoming.headers, body, response));
  });
  #governed: Governed | undefined;
  /** In-flight calls, and the subset that has reached the provider. */
  readonly #open = new Set<{ destroy(): void }>();
  #atProvider = 0;

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  readonly nowMs = (): number => Date.now() - this.#startMs;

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
          });
        },
      );
      this.#open.add(sent);
      sent.on('error', () => undefined).end(JSON.stringify(body));
    });
  }

  async run(forMs: number): Promise<void> {
    while (this.#agenda.length > 0 || this.#open.size > 0) {
      const dueMs = Math.min(forMs, this.#agenda[0]?.atMs ?? Number.POSITIVE_INFINITY) - this.nowMs();
      if (this.nowMs() >= forMs) return;
      if (dueMs === 0) this.#agenda.shift()?.act();
      else if (this.#open.size === this.#atProvider) {
        vi.advanceTimersByTime(dueMs);
        continue;
      } else this.#advanceToTimer(dueMs);
      await this.#rest();
    }
  }

  async close(): Promise<void> {
    for (const sent of this.#open) sent.destroy();
    this.#provider.closeAllConnections();
    this.#provider.close();
    let isClosed = false;
    const closed = this.#governed?.close().finally(() => {
      isClosed = true;
    });
    // The sidecar needs its timers to fire in order to drain.
    while (closed !== undefined && !isClosed) {
      await new Promise(setImmediate);
      if (this.#governed?.sidecar.openCalls !== 0) vi.advanceTimersByTime(1);
    }
    await closed;
  }

  /** Any timer may decide a held call. */
  #advanceToTimer(mostMs: number): void {
    const bound = Number.isFinite(mostMs) ? setTimeout(() => undefined, mostMs) : undefined;
    vi.advanceTimersToNextTimer();
    clearTimeout(bound);
  }

  #after(afterMs: number, act: () => void): void {
    this.#agenda.push({ atMs: this.nowMs() + afterMs, act });
    this.#agenda.sort((a, b) => a.atMs - b.atMs);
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
    this.#atProvider += 1;
    this.#after(durationMs, () => {
      this.#atProvider -= 1;
      response.writeHead(200, { 'content-type': 'application/json', connection: 'close' });
      const choices = [{ index: 0, finish_reason: cap < outputTokens ? 'length' : 'stop' }];
      const ofTool = { jsonrpc: '2.0', id, result: { content: [] } };
      response.end(JSON.stringify(id === undefined ? { model, choices, usage } : ofTool));
    });
  }

  /** Waits until nothing is in transit. */
  async #rest(): Promise<void> {
    const { sidecar } = this.#governed as Governed;
    for (;;) {
      await new Promise(setImmediate);
      if (sidecar.openCalls !== this.#open.size) continue;
      const waiting = this.#open.size - this.#atProvider;
      if (waiting === 0) return;
      const held = await heldCalls(sidecar.healthPort);
      if (held === waiting && waiting === this.#open.size - this.#atProvider) return;
    }
  }
}

function heldCalls(port: number): Promise<number> {
  return new Promise((resolve, reject) => {
    request(`http://127.0.0.1:${port}/metrics`, { agent: false }, (answer) => {
      text(answer).then(
        (all) => resolve(Number(/^flyball_held_calls\S* (\d+)$/m.exec(all)?.[1] ?? 0)),
        reject,
      );
    })
      .on('error', reject)
      .end();
  });
}
