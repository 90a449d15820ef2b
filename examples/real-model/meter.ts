// A proxy between Flyball and a model server that sums the usage that the server reports. The agent cannot do that:
// after withholding a tool call, Flyball calls the model again, and the agent sees only the usage of the last response.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

export type Counts = { readonly calls: number; readonly inputTokens: number; readonly outputTokens: number };

export type Meter = {
  /** The URL to use in place of the server's URL. */
  readonly url: string;
  /** The bodies of the server's successful responses since the last `take`. */
  take(): readonly string[];
  close(): void;
};

/** The fields in which the APIs of OpenAI, Anthropic and Ollama report usage. */
type Usage = Partial<
  Record<
    | 'prompt_tokens'
    | 'completion_tokens'
    | 'input_tokens'
    | 'cache_read_input_tokens'
    | 'output_tokens'
    | 'prompt_eval_count'
    | 'eval_count',
    number
  >
>;
type Event = Usage & { readonly usage?: Usage; readonly message?: Event; readonly response?: Event };

/** Relays POSTs of JSON to the server at `serverUrl`, and streams its responses back unchanged. */
export async function startMeter(serverUrl: string): Promise<Meter> {
  const answers: string[] = [];
  const relay = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    // llama-server closes a connection after five idle seconds, which can be the moment of the next request.
    const headers = { 'content-type': 'application/json', connection: 'close' };
    const answer = await fetch(serverUrl + request.url, {
      method: 'POST',
      headers,
      body: await text(request),
    });
    response.writeHead(answer.status, { 'content-type': answer.headers.get('content-type') ?? 'text/plain' });
    const at = answer.ok ? answers.push('') - 1 : undefined;
    for await (const piece of answer.body?.pipeThrough(new TextDecoderStream()) ?? []) {
      if (at !== undefined) answers[at] += piece;
      response.write(piece);
    }
    response.end();
  };
  const server = createServer((request, response) => {
    relay(request, response).catch(() => response.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo; // The cast is safe: the server listens on TCP.
  return {
    url: `http://127.0.0.1:${port}`,
    take: () => answers.splice(0),
    close: () => server.close().closeAllConnections(),
  };
}

/** The usage that these responses report. Each is JSON, lines of JSON or server-sent events, and has one choice. */
export function countReported(answers: readonly string[]): Counts {
  return sumCounts(answers.map(readUsage));
}

export function sumCounts(parts: readonly Counts[]): Counts {
  const sum = (field: keyof Counts): number => parts.reduce((total, part) => total + part[field], 0);
  return { calls: sum('calls'), inputTokens: sum('inputTokens'), outputTokens: sum('outputTokens') };
}

/** Parses the usage of one response. In a stream, later events override the fields of earlier ones. */
function readUsage(answer: string): Counts {
  const events = (answer.match(/(?<=^|^data: )\{.*/gm) ?? []).map((line): Event => JSON.parse(line));
  const reports = events.map(
    (event) => event.usage ?? event.message?.usage ?? event.response?.usage ?? event,
  );
  const usage: Usage = Object.assign({}, ...reports);
  const uncached = usage.prompt_tokens ?? usage.input_tokens ?? usage.prompt_eval_count ?? 0;
  return {
    calls: 1,
    inputTokens: uncached + (usage.cache_read_input_tokens ?? 0),
    outputTokens: usage.completion_tokens ?? usage.output_tokens ?? usage.eval_count ?? 0,
  };
}
