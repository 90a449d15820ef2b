// What a model call is charged if it ends early, depending on what its provider does after a disconnect.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { sendCall } from '../../../send-call.ts';
import { SILENT } from '../../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../../time/virtual-time.ts';
import { type Governed, policyOf, startGoverned } from '../../governed.ts';
import { readGauges, readRecord, readUsed, untilNothingOpen } from './books.ts';
import { chatBody } from './chat.ts';
import { chunk } from './raw-client.ts';
import {
  createScriptedUpstream,
  type ScriptedCall,
  type ScriptedUpstream,
  STREAM_HEAD,
} from './scripted-upstream.ts';

const CAP = 100_000;
const SLOTS = '{name: slots, unit: Concurrency, max: 4}';
const LEARNED = '{name: output, unit: OutputTokens, budget: {limit: 1000000, period: Total}}';
const STRICT = '{name: output, unit: OutputTokens, reserve: Strict, budget: {limit: 1000000, period: Total}}';

const dataOf = (event: object): string => `data: ${JSON.stringify(event)}\n\n`;
/** Counts as 100 tokens. */
const TEXT = dataOf({ choices: [{ delta: { content: 'abc'.repeat(100) } }] });
const USAGE = { prompt_tokens: 20, completion_tokens: 4_000 };
const REST = `${chunk(`${dataOf({ choices: [], usage: USAGE })}data: [DONE]\n\n`)}0\r\n\r\n`;

describe('a call that ends early', () => {
  let upstream: ScriptedUpstream;
  let governed: Governed;
  let warnings: string[];

  beforeEach(async () => {
    upstream = await createScriptedUpstream();
    warnings = [];
  });
  afterEach(async () => {
    await governed.close();
    await upstream.close();
  });

  /** After a disconnect, xAI stops generating, Mistral continues, and OpenRouter's behaviour is unknown. */
  async function start(limit: string, settings: Partial<SidecarSettings> = {}): Promise<void> {
    const at = (api: string) => [api, Object.assign(new URL(`${upstream.url}/v1`), { api })] as const;
    governed = await startGoverned({
      policies: policyOf([limit, SLOTS]),
      settings: {
        upstreams: new Map(['xai', 'mistral', 'openrouter', 'openai'].map(at)),
        grace: 600_000,
        ...settings,
      },
      log: { ...SILENT, warn: (message, fields) => warnings.push(`${fields?.upstream}: ${message}`) },
    });
  }

  type Sent = { readonly call: ScriptedCall; readonly response: Promise<Response>; leave(): Promise<void> };

  function send(provider: string, stream: boolean): Promise<Sent> {
    return post(
      `${provider}/v1/chat/completions`,
      chatBody({ model: 'some-model', max_tokens: CAP, stream }),
    );
  }

  async function post(path: string, body: object): Promise<Sent> {
    const leaving = new AbortController();
    const response = sendCall(`${governed.url}/${path}`, body, {}, leaving.signal);
    const denied = response.then(({ status }) => Promise.reject(new Error(`denied with ${status}`)));
    const call = await Promise.race([upstream.next(), denied]);
    await call.body;
    const leave = async (): Promise<void> => {
      leaving.abort();
      // The sidecar notices the closed connection before it responds to a later request.
      await readGauges(governed);
      await readGauges(governed);
    };
    return { call, response, leave };
  }

  /** Starts a stream, and resolves when the client has read its first text. */
  async function peek(provider: string): Promise<Sent> {
    const sent = await send(provider, true);
    await sent.call.write(STREAM_HEAD + chunk(TEXT));
    await (await sent.response).body?.getReader().read();
    return sent;
  }

  async function chargedOutput(): Promise<number | undefined> {
    await untilNothingOpen(governed);
    return (await readUsed(governed)).output;
  }

  describe.each([LEARNED, STRICT])('if the provider keeps generating (limit: %s)', (limit) => {
    it('is read to the end, keeps its slot meanwhile, and is charged the reported usage', async () => {
      await start(limit);
      const { call, response, leave } = await peek('mistral');
      await leave();
      // Larger than any socket buffer, so the write completes only if it is read.
      await call.write(chunk(`: ${'.'.repeat(8_000_000)}\n\n`));
      expect(await readGauges(governed)).toEqual([1, 0, 1]);
      await call.write(REST);
      expect(await chargedOutput()).toBe(4_000);
      const { settle } = await readRecord(governed, await response);
      expect(settle).toMatchObject({ outcome: 'aborted', estimated: false, outputTokens: 4_000 });
      expect(warnings).toEqual([]);
    });

    it('is charged the reported usage if the client disconnected before the headers', async () => {
      await start(limit);
      const { call, leave } = await send('openrouter', false);
      await leave();
      const body = JSON.stringify({ choices: [], usage: USAGE });
      await call.write(
        `HTTP/1.1 200 OK\r\ncontent-type: application/json\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
      );
      expect(await chargedOutput()).toBe(4_000);
    });

    it('is charged no tokens if the provider later rejects the call', async () => {
      await start(limit);
      const { call, leave } = await send('mistral', true);
      await leave();
      await call.write('HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n');
      expect(await chargedOutput()).toBe(0);
      expect(upstream.calls).toBe(1);
    });
  });

  it('is aborted immediately if the provider stops generating on disconnect, and is charged for the output so far', async () => {
    await start(LEARNED);
    const { call, leave } = await peek('xai');
    await leave();
    await call.closed;
    expect(await chargedOutput()).toBe(100);
    expect(warnings).toEqual([]);
  });

  describe('under a strict limit', () => {
    useVirtualTime();

    it('is charged the maximum possible output for its duration if the provider stops generating', async () => {
      await start(STRICT);
      const { response, leave } = await peek('xai');
      await advance(250);
      await leave();
      const charged = await chargedOutput();
      const { settle } = await readRecord(governed, await response);
      expect([settle?.durationMs, charged]).toEqual([250, 100 + 250]);
    });
  });

  it('is aborted and charged more than the observed output if the provider is unknown, and one warning is logged', async () => {
    await start(LEARNED);
    for (let calls = 0; calls < 2; calls++) {
      const { call, leave } = await peek('openrouter');
      await leave();
      await call.closed;
    }
    expect(await chargedOutput()).toBeGreaterThan(2 * 1_000);
    expect(warnings).toEqual([expect.stringMatching(/^openrouter: a call ended early/)]);
  });

  const STOP = '  stops: [{allCalls: true}]\n';
  const CUTS: Readonly<Record<string, (provider: string) => Promise<unknown>>> = {
    'the connection breaks mid-stream': async (provider) => (await peek(provider)).call.socket.destroy(),
    'the connection breaks before the headers': async (provider) =>
      (await send(provider, true)).call.socket.destroy(),
    'a gateway ends the stream early': async (provider) => (await peek(provider)).call.write('0\r\n\r\n'),
    'a gateway times out': async (provider) =>
      (await send(provider, false)).call.write('HTTP/1.1 504 Timeout\r\ncontent-length: 0\r\n\r\n'),
    'a stop interrupts it': async (provider) => {
      await peek(provider);
      governed.change(policyOf([STRICT, SLOTS], STOP));
    },
    'the client disconnects and then the upstream connection breaks': async (provider) => {
      const { call, leave } = await peek(provider);
      await leave();
      call.socket.destroy();
    },
    'the client disconnects and then a stop is applied': async (provider) => {
      await (await peek(provider)).leave();
      governed.change(policyOf([STRICT, SLOTS], STOP));
    },
  };

  describe('if it is a background call whose id has not yet arrived', () => {
    const JOB = { model: 'some-model', input: 'Hi.', background: true, max_output_tokens: CAP };

    it('keeps its strict reservation if the connection breaks', async () => {
      await start(STRICT);
      (await post('openai/v1/responses', JOB)).call.socket.destroy();
      expect(await chargedOutput()).toBe(CAP);
    });

    it.each([LEARNED, STRICT])(
      'reports the same output tokens in metrics as it is charged if the client disconnects (limit: %s)',
      async (limit) => {
        await start(limit);
        await (await post('openai/v1/responses', JOB)).leave();
        const charged = await chargedOutput();
        expect(await governed.metrics()).toContain(`direction="output"} ${charged}\n`);
      },
    );
  });

  describe.each(['mistral', 'openrouter'])('with the provider %s', (provider) => {
    it.each(Object.entries(CUTS))('keeps its strict reservation if %s', async (_how, cut) => {
      await start(STRICT);
      await cut(provider);
      expect(await chargedOutput()).toBe(CAP);
    });

    it('keeps its strict reservation if the upstream times out', async () => {
      await start(STRICT, { upstreamTimeout: 200 });
      await send(provider, false);
      expect(await chargedOutput()).toBe(CAP);
    });
  });

  describe('during the shutdown grace period', () => {
    useVirtualTime();

    it('is fully drained', async () => {
      await start(STRICT);
      const { call, leave } = await peek('mistral');
      await leave();
      const closed = governed.sidecar.close();
      await idle();
      await expect(fetch(governed.url)).rejects.toThrow();
      await call.write(REST);
      await closed;
      expect(governed.sidecar.usage()).toMatchObject([{ outputTokens: 4_000 }]);
    });
  });

  it('does not delay a shutdown beyond its grace period', async () => {
    await start(STRICT, { grace: 0 });
    const { call, leave } = await peek('mistral');
    await leave();
    await governed.sidecar.close();
    await call.closed;
    expect([governed.sidecar.openCalls, governed.sidecar.usage()[0]?.outputTokens]).toEqual([0, CAP]);
  });
});
