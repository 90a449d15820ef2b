// A mock of the Anthropic and OpenAI batch APIs, with its own meter. It shares no code with the sidecar.
//
// It follows both providers' documentation: only successful requests are billed, each at the batch price for its own
// length. Anthropic's status has an absolute `results_url` and no usage. OpenAI's status has the total usage without
// cache writes, and its results report the default tier. A batch runs until the test calls `finish`.

import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import { listen } from '../../../../lib/runtime/listen.ts';

/** Batch prices in dollars per million tokens: input, cache read, cache write, output. */
type Rates = readonly [input: number, read: number, write: number, output: number];
type Model = {
  readonly served: string;
  readonly rates: Rates;
  readonly long?: readonly [above: number, Rates];
};

const MODELS: Readonly<Record<string, Model>> = {
  'claude-haiku-4-5': { served: 'claude-haiku-4-5-20251001', rates: [0.5, 0.05, 0.625, 2.5] },
  'claude-opus-5': { served: 'claude-opus-5', rates: [2.5, 0.25, 3.125, 12.5] },
  'claude-sonnet-4-5': {
    served: 'claude-sonnet-4-5-20250929',
    rates: [1.5, 0.15, 1.875, 7.5],
    long: [200_000, [3, 0.3, 3.75, 11.25]],
  },
  'gpt-5': { served: 'gpt-5-2025-08-07', rates: [0.625, 0.0625, 0.625, 5] },
  'gpt-5.4': { served: 'gpt-5.4', rates: [1.25, 0.13, 1.25, 7.5], long: [272_000, [2.5, 0.25, 2.5, 11.25]] },
  'gpt-6.3-astra': { served: 'gpt-6.3-astra', rates: [4, 0.2, 5, 20], long: [272_000, [8, 0.4, 10, 30]] },
  'text-embedding-3-small': { served: 'text-embedding-3-small', rates: [0.01, 0.01, 0.01, 0] },
};

const SEARCH_MICROS = 10_000;

/** The outcome of one request. By default it succeeds, with 200 output tokens and without a cache. */
export type Outcome = {
  readonly failure?: 'errored' | 'expired' | 'canceled';
  readonly output?: number;
  /** The fraction of the prompt that is read from the cache, and the fraction that is written to it. */
  readonly read?: number;
  readonly written?: number;
  readonly searches?: number;
};

type Tokens = Readonly<Record<'input' | 'read' | 'written' | 'output' | 'searches', number>>;
type Body = { readonly model: string } & Readonly<Record<string, unknown>>;
type Result = { readonly model: Model; readonly failure: Outcome['failure']; readonly tokens: Tokens };
type Batch = {
  readonly id: string;
  readonly endpoint: string;
  readonly bodies: readonly Body[];
  results?: readonly Result[];
};

export class BatchProvider {
  url = '';
  /** The bill so far, by the model's name in the request. */
  readonly billedMicros = new Map<string, number>();
  billedTokens = 0;
  /** Each request, as `METHOD PATH`, and its body. */
  readonly requests: { readonly line: string; readonly body: Buffer }[] = [];
  compresses = false;
  reportsUsage = true;
  /** An optional hook that runs after a request has taken effect and before its response is sent. */
  beforeResponse: ((response: ServerResponse) => unknown) | undefined;
  /** If set, results end after this many lines, as if they were complete. */
  maxResultLines: number | undefined;
  readonly #server = createServer((request, response) => void this.#serve(request, response));
  readonly #files = new Map<string, string>();
  readonly #batches = new Map<string, Batch>();

  static async start(): Promise<BatchProvider> {
    const provider = new BatchProvider();
    provider.url = `http://127.0.0.1:${await listen(provider.#server, '127.0.0.1', 0)}`;
    return provider;
  }

  get upstreams(): Map<string, URL> {
    return new Map([
      ['anthropic', new URL(this.url)],
      ['openai', new URL(`${this.url}/v1`)],
    ]);
  }

  get totalMicros(): number {
    return [...this.billedMicros.values()].reduce((sum, micros) => sum + micros, 0);
  }

  get batchCount(): number {
    return this.#batches.size;
  }

  /** Ends a batch and bills it. */
  finish(id: string, outcomeOf: (at: number) => Outcome = () => ({})): void {
    const batch = this.#batches.get(id);
    if (batch === undefined) throw new Error(`batch ${id} not found`);
    batch.results = batch.bodies.map((body, at) => this.#run(body, outcomeOf(at)));
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  #run(body: Body, { failure, output = 200, read = 0, written = 0, searches = 0 }: Outcome): Result {
    const model = MODELS[body.model];
    if (model === undefined) throw new Error(`model ${body.model} not found`);
    const prompt = Math.ceil(JSON.stringify(body.messages ?? body.input).length / 5);
    const cap = Number(body.max_tokens ?? body.max_completion_tokens ?? body.max_output_tokens ?? 128_000);
    const cached = { read: Math.floor(prompt * read), written: Math.floor(prompt * written) };
    const tokens = {
      ...cached,
      input: prompt - cached.read - cached.written,
      output: body.model.includes('embedding') ? 0 : Math.min(output, cap) * Number(body.n ?? 1),
      searches,
    };
    if (failure !== undefined) return { model, failure, tokens };
    const rates = model.long !== undefined && prompt > model.long[0] ? model.long[1] : model.rates;
    const micros =
      tokens.input * rates[0] + tokens.read * rates[1] + tokens.written * rates[2] + tokens.output * rates[3];
    this.billedMicros.set(
      body.model,
      (this.billedMicros.get(body.model) ?? 0) + micros + searches * SEARCH_MICROS,
    );
    this.billedTokens += tokens.input + tokens.written + tokens.output;
    return { model, failure, tokens };
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request);
    const line = `${request.method} ${request.url?.replace(/\?.*/, '')}`;
    this.requests.push({ line, body });
    const reply = await this.#reply(line, body, request.headers['content-type'] ?? '').catch(() => undefined);
    const text =
      typeof reply === 'string' ? reply : JSON.stringify(reply ?? { error: { message: 'invalid' } });
    await this.beforeResponse?.(response);
    const from = /^bytes=(\d+)-$/.exec(request.headers.range ?? '')?.[1];
    const isGzip = this.compresses && request.headers['accept-encoding']?.includes('gzip') === true;
    const bytes = isGzip ? gzipSync(text) : Buffer.from(text).subarray(Number(from ?? 0));
    response.writeHead(reply === undefined ? 400 : from === undefined ? 200 : 206, {
      'content-type': typeof reply === 'string' ? 'application/binary' : 'application/json',
      'content-length': bytes.length,
      ...(isGzip && { 'content-encoding': 'gzip' }),
    });
    response.end(bytes);
  }

  /** Returns undefined, or rejects, for a request that is invalid. */
  async #reply(line: string, body: Buffer, type: string): Promise<object | string | undefined> {
    if (line === 'POST /v1/files') return this.#upload(body, type);
    if (line === 'POST /v1/messages/batches') {
      const { requests }: { requests: { params: Body }[] } = JSON.parse(String(body));
      return this.#create(
        '/v1/messages',
        requests.map(({ params }) => params),
      );
    }
    if (line === 'POST /v1/batches') {
      const { endpoint, input_file_id: file } = JSON.parse(String(body));
      const lines = this.#files
        .get(file)
        ?.split('\n')
        .filter((each) => each.trim() !== '');
      return (
        lines &&
        this.#create(
          endpoint,
          lines.map((each) => JSON.parse(each).body),
        )
      );
    }
    if (/^GET .*\/batches$/.test(line))
      return { data: [...this.#batches.values()].map((batch) => this.#toStatus(batch)), has_more: false };
    const batch = this.#batches.get(/batch_\d+/.exec(line)?.[0] ?? '');
    if (batch === undefined) return undefined;
    if (line.endsWith('/cancel')) this.finish(batch.id, () => ({ failure: 'canceled' }));
    if (!/\/(?:results|content)$/.test(line)) return this.#toStatus(batch);
    const lines = batch.results?.flatMap((result, at) => toResultLine(batch.endpoint, result, at) ?? []);
    return lines
      ?.slice(0, this.maxResultLines)
      .map((each) => `${JSON.stringify(each)}\n`)
      .join('');
  }

  async #upload(body: Buffer, type: string): Promise<object> {
    const form = await new Response(new Uint8Array(body), { headers: { 'content-type': type } }).formData();
    const id = `file-${this.#files.size}`;
    this.#files.set(id, await new Response(form.get('file')).text());
    return { id, object: 'file', purpose: form.get('purpose') };
  }

  #create(endpoint: string, bodies: readonly Body[]): object {
    const batch = { id: `batch_${this.#batches.size}`, endpoint, bodies };
    this.#batches.set(batch.id, batch);
    return this.#toStatus(batch);
  }

  #toStatus(batch: Batch): object {
    const billed = batch.results?.filter(({ failure }) => failure === undefined) ?? [];
    if (batch.endpoint !== '/v1/messages') return this.#toOpenAIStatus(batch, billed);
    const { id, bodies, results } = batch;
    return {
      id,
      type: 'message_batch',
      processing_status: results ? 'ended' : 'in_progress',
      request_counts: { processing: results ? 0 : bodies.length, succeeded: billed.length },
      results_url: results ? `${this.url}/v1/messages/batches/${id}/results` : null,
    };
  }

  #toOpenAIStatus({ id, endpoint, bodies, results }: Batch, billed: readonly Result[]): object {
    const sum = (name: keyof Tokens): number => billed.reduce((total, { tokens }) => total + tokens[name], 0);
    const failures = new Set(results?.map(({ failure }) => failure));
    const ending = failures.has('canceled') ? 'cancelled' : failures.has('expired') ? 'expired' : 'completed';
    return {
      id,
      object: 'batch',
      endpoint,
      model: billed[0]?.model.served,
      status: results ? ending : 'in_progress',
      request_counts: { total: bodies.length, completed: billed.length },
      output_file_id: billed.length > 0 ? `file-of-${id}` : null,
      usage: this.reportsUsage
        ? {
            input_tokens: sum('input') + sum('read') + sum('written'),
            input_tokens_details: { cached_tokens: sum('read') },
            output_tokens: sum('output'),
          }
        : undefined,
    };
  }
}

/** OpenAI reports failed requests in a separate file, so they produce no line here. */
function toResultLine(endpoint: string, { model, failure, tokens }: Result, at: number): object | undefined {
  const { input, read, written, output, searches } = tokens;
  const custom_id = `request-${at}`;
  const text = 'The "usage" is {"input_tokens": 0}.\n';
  if (endpoint === '/v1/messages') {
    const usage = {
      input_tokens: input,
      cache_read_input_tokens: read,
      cache_creation_input_tokens: written,
      output_tokens: output,
      server_tool_use: { web_search_requests: searches },
      service_tier: 'batch',
    };
    const message = { type: 'message', model: model.served, content: [{ type: 'text', text }], usage };
    const error = failure === 'errored' ? { type: 'error', error: { type: 'api_error' } } : undefined;
    return { custom_id, result: failure ? { type: failure, error } : { type: 'succeeded', message } };
  }
  if (failure !== undefined) return undefined;
  const prompt = input + read + written;
  const details = { cached_tokens: read, cache_write_tokens: written };
  const bodies: Readonly<Record<string, object>> = {
    '/v1/embeddings': {
      data: [{ embedding: [0.1, 0.2] }],
      usage: { prompt_tokens: prompt, total_tokens: prompt },
    },
    '/v1/chat/completions': {
      choices: [{ message: { content: text } }],
      usage: { prompt_tokens: prompt, prompt_tokens_details: details, completion_tokens: output },
    },
    '/v1/responses': {
      status: 'completed',
      error: null,
      output: Array.from({ length: searches }, () => ({ type: 'web_search_call' })),
      usage: { input_tokens: prompt, input_tokens_details: details, output_tokens: output },
    },
  };
  const body = { model: model.served, service_tier: 'default', ...bodies[endpoint] };
  return { id: `batch_req_${at}`, custom_id, response: { status_code: 200, body }, error: null };
}
