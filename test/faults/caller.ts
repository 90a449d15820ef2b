// An agent that shares a dedicated machine with its sidecar.

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { Machine } from './network.ts';

/** One call, as it is sent to the caller process. */
export type Asked = {
  readonly id: number;
  readonly url: string;
  readonly headers: Readonly<Record<string, string>>;
};

/** `status` is 0 if the connection broke. `reason` is the sidecar's reason for a denial. */
export type Answer = { readonly status: number; readonly reason: string };

const PROGRAM = fileURLToPath(new URL('./caller-process.ts', import.meta.url));

/** Makes calls from one machine of a test, through a caller process that runs there. */
export class Caller {
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #waiting = new Map<number, (answer: Answer) => void>();
  #calls = 0;

  constructor({ command: [program = '', ...words] }: Machine) {
    this.#process = spawn(program, [...words, process.execPath, PROGRAM], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    createInterface({ input: this.#process.stdout }).on('line', (line) => {
      const { id, ...answer }: Answer & { id: number } = JSON.parse(line);
      this.#waiting.get(id)?.(answer);
      this.#waiting.delete(id);
    });
  }

  /** Calls a tool through the sidecar of the machine. */
  call(tool: string, headers: Asked['headers'] = {}): Promise<Answer> {
    return this.get(`http://127.0.0.1:15580/upstream/tools/${tool}`, headers);
  }

  /** Sends a GET request to this URL from the machine. */
  get(url: string, headers: Asked['headers'] = {}): Promise<Answer> {
    const id = ++this.#calls;
    const asked: Asked = { id, url, headers };
    this.#process.stdin.write(`${JSON.stringify(asked)}\n`);
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  async close(): Promise<void> {
    const closed = once(this.#process, 'close');
    this.#process.kill('SIGKILL');
    await closed;
  }
}
