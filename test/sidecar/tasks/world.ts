// A tool that responds when the test tells it to, and a task client. Everything is stopped when the test ends.

import { createServer, type IncomingHttpHeaders, type RequestListener, type ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished } from 'vitest';
import { listen } from '../../../lib/runtime/listen.ts';
import type { TaskView } from '../../../sidecar/tasks/http/task-responses.ts';
import { createFolder } from '../../folder.ts';
import { idle } from '../../time/virtual-time.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../governed.ts';

export const WEBHOOK_KEY = Buffer.alloc(32, 7);

const WIDE = '{name: calls, unit: ToolCalls, rates: [{limit: 1M, window: 1s}]}';

/** A policy in which `report` and `delete_all` are long-running tools, and `delete_all` is restricted. */
export function taskPolicy({ limits = [WIDE], terms = 'after: 0s' } = {}): string {
  return policyOf(
    limits,
    `  restrictedTools: [delete_all]\n  longRunning: [{tools: [report, delete_all], ${terms}}]\n`,
  );
}

type Received = {
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  readonly response: ServerResponse;
};

export async function serve(listener: RequestListener): Promise<URL> {
  const server = createServer(listener);
  onTestFinished(() => server.close().closeAllConnections());
  return new URL(`http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}/`);
}

/** Starts a server that records its requests, for use as a tool or a webhook receiver. */
export async function startRecorder(answer?: (response: ServerResponse) => void) {
  const calls: Received[] = [];
  let arrival = Promise.withResolvers<void>();
  const url = await serve(async (request, response) => {
    calls.push({ headers: request.headers, body: await text(request).catch(() => ''), response });
    answer?.(response);
    arrival.resolve();
    arrival = Promise.withResolvers();
  });
  const call = async (at = 0): Promise<Received> => calls[at] ?? arrival.promise.then(() => call(at));
  return { url, calls, call };
}

export function createState(): string {
  const folder = createFolder();
  onTestFinished(folder.remove);
  return folder.path;
}

type Headers = Record<string, string>;

export function callerAt(url: string) {
  const send = async (path: string, init: RequestInit) => {
    const response = await fetch(url + path, init);
    const body = await response.text();
    const json = (body.startsWith('{') ? JSON.parse(body) : {}) as { task: TaskView; tasks: TaskView[] };
    return { ...json, status: response.status, headers: response.headers, body };
  };
  const get = (path: string, headers: Headers = {}) => send(path, { headers });
  return {
    get,
    send,
    submit: (headers: Headers = {}, body = '{"year":2026}', tool = 'report') =>
      send(`/upstream/tools/${tool}`, {
        method: 'POST',
        headers: { prefer: 'respond-async', ...headers },
        body,
      }),
    cancel: ({ links }: TaskView, headers: Headers = {}) => send(links.cancel, { method: 'POST', headers }),
    ended: async ({ links }: TaskView) => (await get(links.self, { prefer: 'wait=50' })).task,
  };
}

/** A sidecar with this server as its upstream `tools`. */
export async function startTaskSidecar(tools: URL, options: Partial<GovernedOptions> = {}) {
  const governed = await startGoverned({
    policies: options.settings?.control === undefined ? taskPolicy() : undefined,
    ...options,
    settings: { upstreams: new Map([['tools', tools]]), grace: 0, ...options.settings },
  });
  onTestFinished(() => governed.close());
  return {
    ...governed,
    ...callerAt(governed.url),
    /** Checks that no task and no call is open. Needs virtual time. */
    expectNothingOpen: async () => {
      await idle();
      expect(await governed.metrics()).toMatch(/^flyball_open_tasks 0$/m);
      expect(governed.sidecar.openCalls).toBe(0);
    },
  };
}

export async function startWorld(options: Partial<GovernedOptions> = {}) {
  const tool = await startRecorder();
  return { tool, ...(await startTaskSidecar(tool.url, options)) };
}
