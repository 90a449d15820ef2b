// A sidecar with a state folder in front of the mock of the batch APIs, and the official SDKs.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import Anthropic from '@anthropic-ai/sdk';
import OpenAI from 'openai';
import { expect, onTestFinished } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { SILENT } from '../../../silent-log.ts';
import { readUsed, untilNothingOpen } from '../../front-ends/http/books.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { until } from '../../until.ts';
import { BatchProvider } from './batch-provider.ts';

export const dollars = (limit: number, more = '', name = 'dollars'): string =>
  `{name: ${name}, unit: USD, budget: {limit: "${limit}", period: Month}${more}}`;

export const TOKENS = '{name: tokens, unit: TotalTokens, budget: {limit: 100M, period: Month}}';

const SENTENCE = 'Summarize the quarterly report for the board. ';

/** A conversation of about this many tokens. */
export const prompt = (tokens = 100): { role: 'user'; content: string }[] => [
  { role: 'user', content: SENTENCE.repeat(Math.ceil((5 * tokens) / SENTENCE.length)) },
];

export const HAIKU = { model: 'claude-haiku-4-5', max_tokens: 4_000, messages: prompt() };
export const GPT = { model: 'gpt-5', max_completion_tokens: 4_000, messages: prompt() };

export const times = <Item>(count: number, item: Item): Item[] => Array.from({ length: count }, () => item);

export function toLines(bodies: readonly object[], url = '/v1/chat/completions'): string {
  return bodies
    .map((body, at) => `${JSON.stringify({ custom_id: `r${at}`, method: 'POST', url, body })}\n`)
    .join('');
}

type Endpoint = OpenAI.BatchCreateParams['endpoint'];

export class BatchWorld {
  warnings: readonly string[] = [];
  readonly provider: BatchProvider;
  readonly state: string;
  governed: Governed;
  readonly #start: () => Promise<Governed>;

  /** Everything is closed when the test ends. */
  static async start(
    limits: readonly string[],
    rest = '',
    settings: Partial<SidecarSettings> = {},
  ): Promise<BatchWorld> {
    const provider = await BatchProvider.start();
    const state = mkdtempSync(join(tmpdir(), 'flyball-batch-'));
    const { upstreams } = provider;
    const warnings: string[] = [];
    const start = (): Promise<Governed> =>
      startGoverned({
        policies: policyOf(limits, rest),
        parts: { upstreams },
        log: { ...SILENT, warn: (message) => warnings.push(message) },
        settings: { state, ...settings },
      });
    const world = new BatchWorld(provider, state, await start(), start);
    world.warnings = warnings;
    onTestFinished(async () => {
      await world.governed.close();
      provider.close();
      rmSync(state, { recursive: true });
    });
    return world;
  }

  private constructor(
    provider: BatchProvider,
    state: string,
    governed: Governed,
    start: () => Promise<Governed>,
  ) {
    this.provider = provider;
    this.state = state;
    this.governed = governed;
    this.#start = start;
  }

  get anthropic(): Anthropic {
    return new Anthropic({ baseURL: this.governed.anthropicBaseUrl, apiKey: 'key', maxRetries: 0 });
  }

  get openai(): OpenAI {
    return new OpenAI({ baseURL: this.governed.openaiBaseUrl, apiKey: 'key', maxRetries: 0 });
  }

  /** Replaces the sidecar with a new one on the same state folder. */
  async restart(): Promise<void> {
    await this.governed.close();
    this.governed = await this.#start();
  }

  /** Creates a batch at Anthropic, and returns its id. */
  async createMessages(requests: readonly Anthropic.MessageCreateParamsNonStreaming[]): Promise<string> {
    const body = { requests: requests.map((params, at) => ({ custom_id: `r${at}`, params })) };
    return (await this.anthropic.messages.batches.create(body)).id;
  }

  /** Reads the results of a batch at Anthropic, and returns their number. */
  async readResults(id: string): Promise<number> {
    return (await Array.fromAsync(await this.anthropic.messages.batches.results(id))).length;
  }

  async upload(lines: string, client = this.openai): Promise<string> {
    return (await client.files.create({ file: new File([lines], 'input.jsonl'), purpose: 'batch' })).id;
  }

  async createFrom(file: string, endpoint: Endpoint = '/v1/chat/completions'): Promise<string> {
    return (await this.openai.batches.create({ input_file_id: file, endpoint, completion_window: '24h' })).id;
  }

  /** Uploads the input of a batch at OpenAI, creates it, and returns its id. */
  async createOpenAI(
    bodies: readonly object[],
    endpoint: Endpoint = '/v1/chat/completions',
  ): Promise<string> {
    return this.createFrom(await this.upload(toLines(bodies, endpoint)), endpoint);
  }

  /** Polls a batch at OpenAI, and downloads its output file. */
  async readOutput(id: string): Promise<string> {
    const { output_file_id: file = '' } = await this.openai.batches.retrieve(id);
    return (await this.openai.files.content(file)).text();
  }

  /** Waits until no call is open, and returns the amount charged to a limit. USD amounts are in micro-dollars. */
  async used(limit = 'dollars'): Promise<number> {
    await untilNothingOpen(this.governed);
    return (await readUsed(this.governed))[limit] ?? 0;
  }

  /** Waits until a limit is charged the provider's bill. The cost of each of `requests` may be rounded up. */
  async expectBill(
    requests: number,
    limit = 'dollars',
    billedMicros = this.provider.totalMicros,
  ): Promise<void> {
    const used = await until(
      () => this.used(limit),
      (micros) => micros <= billedMicros + requests,
    );
    expect(used).toBeGreaterThanOrEqual(Math.floor(billedMicros));
  }

  /** Expects the batch to be still unsettled. Restarts the sidecar first, to flush all writes to the store. */
  async expectStillReserved(micros: number): Promise<void> {
    await this.restart();
    expect(await this.used()).toBe(micros);
  }
}
