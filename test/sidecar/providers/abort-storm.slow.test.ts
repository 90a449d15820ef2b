// A cancelled stream must not leak resources. Covers the stream formats without their own abort test; chat completions,
// responses, messages and Gemini's events are in model-tools/abort-storm.slow.test.ts.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { ABORTS } from '../../storm.ts';
import { readGauges, readMetric, untilNothingOpen } from '../front-ends/http/books.ts';
import { chunk, requestOf } from '../front-ends/http/raw-client.ts';
import { policyOf, startGoverned } from '../governed.ts';
import { FORM_TYPE, toFormBody } from '../protocol/media/form-body.ts';
import { until } from '../until.ts';

const AT_ONCE = 32;

const POLICIES = policyOf(
  [
    '{name: tokens, per: [], unit: TotalTokens, budget: {limit: 1000G, period: Total}}',
    '{name: gpu, per: [], unit: ComputeSeconds, budget: {limit: 1M, period: Total}}',
    '{name: slots, unit: Concurrency, max: 20, onLimit: {action: Hold, maxWait: 60s}}',
  ],
  '  restrictedTools: [delete_file]\n',
);

/** A request, and the content type and first bytes of an endless response. Each contains the word "flow". */
type Stream = {
  readonly path: string;
  /** Sent as JSON. A string is a form with `FORM_TYPE`. */
  readonly asked: object | string;
  readonly type?: string;
  readonly begun: string;
};

const event = (data: object): string => `data: ${JSON.stringify(data)}\n\n`;
const GEMINI = '/vertex/v1/publishers/google/models/gemini-2.5-flash:streamGenerateContent';
const CANDIDATES = { candidates: [{ content: { role: 'model', parts: [{ text: 'flow' }] } }] };
const CHAT = {
  asked: { model: 'qwen3', messages: [], stream: true },
  begun: event({ choices: [{ index: 0, delta: { content: 'flow' } }] }),
};

const PROTOCOLS: readonly Stream[] = [
  {
    path: '/ollama/api/chat',
    asked: CHAT.asked,
    type: 'application/x-ndjson',
    begun: '{"message":{"role":"assistant","content":"flow"},"done":false}\n',
  },
  {
    path: GEMINI,
    asked: { contents: [] },
    type: 'application/json',
    begun: `[${JSON.stringify(CANDIDATES)}\n,`,
  },
  {
    path: '/gemini/v1beta/interactions',
    asked: { model: 'gemini-2.5-flash', input: 'hi', stream: true },
    begun: event({ event_type: 'step.delta', delta: { type: 'text', text: 'flow' } }),
  },
  {
    path: '/openai/v1/images/generations',
    asked: { model: 'gpt-image-1.5', prompt: 'An otter', stream: true, partial_images: 1 },
    begun: event({ type: 'image_generation.partial_image', b64_json: 'flow' }),
  },
  {
    path: '/openai/v1/audio/transcriptions',
    asked: toFormBody(Object.entries({ model: 'gpt-4o-transcribe', stream: 'true', file: 'OggS' })),
    begun: event({ type: 'transcript.text.delta', delta: 'flow' }),
  },
];

/** Protocols that have their own abort test, served here by another provider or path. */
const OTHER_NAMES: readonly Stream[] = [
  { path: `${GEMINI}?alt=sse`, asked: { contents: [] }, begun: event(CANDIDATES) },
  {
    path: '/vertex/v1/publishers/anthropic/models/claude:streamRawPredict',
    asked: { anthropic_version: 'vertex-2023-10-16', stream: true },
    begun: `event: content_block_delta\n${event({ type: 'content_block_delta', index: 0, delta: { type: 'text_delta', text: 'flow' } })}`,
  },
  { path: '/azure/openai/deployments/prod/chat/completions?api-version=1', ...CHAT },
  { path: '/vllm/v1/chat/completions', ...CHAT },
  {
    path: '/vllm/v1/completions',
    asked: { model: 'qwen3', prompt: 'hi', stream: true },
    begun: event({ choices: [{ index: 0, text: 'flow' }] }),
  },
];

/**
 * Google continues a call after its client disconnects, and the sidecar keeps reading, so these streams are closed
 * slightly later.
 */
async function startStalling({ path, type = 'text/event-stream', begun }: Stream) {
  const open = new Set<Socket>();
  const head = `HTTP/1.1 200 OK\r\ncontent-type: ${type}\r\ntransfer-encoding: chunked\r\n\r\n`;
  const server = createServer((socket) => {
    open.add(socket.on('close', () => open.delete(socket)).on('error', () => undefined));
    socket.once('data', () => {
      socket.write(head + chunk(begun));
      if (/^\/(?:gemini|vertex)\//.test(path)) setTimeout(() => socket.destroy(), 50);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { url: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`), open };
}

function abortOne(port: number, request: Buffer, isAtOnce: boolean): Promise<unknown> {
  const socket = connect(port, '127.0.0.1');
  socket.write(request, () => isAtOnce && socket.destroy());
  socket.on('data', (data) => /flow|^HTTP\/1.1 [^2]/.test(data.toString()) && socket.resetAndDestroy());
  return once(socket, 'close');
}

it.each([
  ...PROTOCOLS.map((stream) => [ABORTS, stream.path, stream] as const),
  ...OTHER_NAMES.map((stream) => [300, stream.path, stream] as const),
])(
  '%d aborted streams at %s leave every gauge at zero',
  { timeout: 240_000 },
  async (aborts, path, stream) => {
    const { url, open } = await startStalling(stream);
    const upstreams = new Map([[path.split('/')[1] ?? '', url]]);
    const governed = await startGoverned({
      policies: POLICIES,
      parts: { upstreams },
      settings: { grace: 0 },
    });
    onTestFinished(() => governed.close());
    const { asked } = stream;
    const request =
      typeof asked === 'string'
        ? requestOf(`POST ${path}`, asked, [`Content-Type: ${FORM_TYPE}`])
        : requestOf(`POST ${path}`, JSON.stringify(asked));
    let left = aborts;
    const work = async (): Promise<void> => {
      while (left-- > 0) await abortOne(governed.sidecar.port, request, left % 3 === 0);
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    await untilNothingOpen(governed);
    // A connection opened for an aborted call stays in the pool, unused.
    await until(
      () => governed.sidecar.openCalls + [...open].filter(({ bytesRead }) => bytesRead > 0).length,
      (count) => count === 0,
    );
    expect(await readGauges(governed)).toEqual([0, 0, 0]);
    expect(await readMetric(governed, 'flyball_calls_total', { outcome: 'aborted' })).toBeGreaterThan(
      0.6 * aborts,
    );
  },
);
