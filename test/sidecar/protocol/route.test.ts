import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { messages } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { chat } from '../../../sidecar/protocol/openai/chat/endpoint.ts';
import { embeddings } from '../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Route } from '../../../sidecar/protocol/protocol.ts';
import { OTHER_SERVICE, PROVIDERS, type Provider } from '../../../sidecar/protocol/providers.ts';
import { routeOf } from '../../../sidecar/protocol/route.ts';

const CHAT: Route = { kind: 'metered', endpoint: chat };
const MESSAGES: Route = { kind: 'metered', endpoint: messages };
const RESPONSES: Route = { kind: 'metered', endpoint: responses };
const EMBEDDINGS: Route = { kind: 'metered', endpoint: embeddings };
const LAZY: Route = { kind: 'lazy', billing: expect.any(String), load: expect.any(Function) };
const REPORT = { kind: 'report', endpoint: responses, id: 'resp_1' } satisfies Route;
const FREE: Route = { kind: 'free' };
const PAID: Route = { kind: 'unparsed', paid: true };

const OPENAI: readonly (readonly [method: string, path: string, route: Route])[] = [
  ['POST', '/v1/chat/completions', CHAT],
  ['POST', '/chat/completions', CHAT],
  ['GET', '/v1/chat/completions', FREE],
  ['GET', '/v1/models', FREE],
  ['HEAD', '/v1/models', FREE],
  ['OPTIONS', '/v1/chat/completions', FREE],
  ['DELETE', '/v1/files/file-1', FREE],
  ['GET', '/v1/responses/resp_1', REPORT],
  ['GET', '/responses/resp_1', REPORT],
  ['GET', '/v1/responses/resp_bG+l0ZQ==', { ...REPORT, id: 'resp_bG+l0ZQ==' }],
  ['POST', '/v1/responses/resp_bG%2bl0ZQ%3D%3D/cancel', { ...REPORT, id: 'resp_bG+l0ZQ==' }],
  ['GET', '/v1/responses/resp_1/input_items', FREE],
  ['DELETE', '/v1/responses/resp_1', FREE],
  ['POST', '/v1/files', FREE],
  ['POST', '/v1/uploads', FREE],
  ['POST', '/v1/uploads/upload_1/parts', FREE],
  ['POST', '/v1/batches/batch_1/cancel', FREE],
  ['POST', '/v1/responses/resp_1/cancel', REPORT],
  ['POST', '/v1/responses/input_tokens', FREE],
  ['POST', '/v1/chat/completions/chatcmpl-1', FREE],
  ['POST', '/v1/fine_tuning/jobs/job-1/cancel', FREE],
  ['POST', '/v1/moderations', FREE],
  ['POST', '/v1/fine_tuning/checkpoints/ft%3Agpt-5-mini%3Aacme%3A%3A7p4l/permissions', FREE],
  ['POST', '/v1/fine_tuning/jobs', PAID],
  ['POST', '/v1/fine_tuning/jobs/job-1/resume', PAID],
  ['POST', '/v1/responses', RESPONSES],
  ['POST', '/v1/responses/compact', RESPONSES],
  ['POST', '/responses', RESPONSES],
  ['POST', '/v1/embeddings', EMBEDDINGS],
  ['POST', '/v1/conversations', FREE],
  ['POST', '/v1/conversations/conv_1', FREE],
  ['POST', '/v1/conversations/conv_1/items', FREE],
  ['POST', '/v1/containers/cntr_1/files', FREE],
  ['POST', '/v1/vector_stores/vs_1', FREE],
  ['POST', '/v1/vector_stores/vs_1/files/file-1', FREE],
  ['POST', '/v1/vector_stores/vs_1/file_batches/vsfb_1/cancel', FREE],
  ['POST', '/v1/vector_stores', PAID],
  ['POST', '/v1/vector_stores/vs_1/files', PAID],
  ['POST', '/v1/images/edits', LAZY],
  ['POST', '/v1/images/variations', LAZY],
  ['POST', '/v1/audio/transcriptions', LAZY],
  ['POST', '/v1/videos', LAZY],
  ['POST', '/v1/containers', PAID],
  ['POST', '/v1/realtime/client_secrets', PAID],
  ['POST', '/v1/agents/sessions', PAID],
  ['POST', '/v1/completions', CHAT],
  ['POST', '/v1/images/generations', LAZY],
  ['POST', '/v1/audio/speech', LAZY],
  ['POST', '/v1/batches', PAID],
  ['POST', '/v1/threads/runs', PAID],
  ['POST', '/v1/vector_stores/vs_1/search', PAID],
  ['GET', '/v1/realtime', PAID],
  ['GET', '/v1/responses', PAID],
  ['PUT', '/v1/files', PAID],
  ['PATCH', '/v1/chat/completions', PAID],
  ['get', '/v1/models', PAID],
  ['TRACE', '/v1/models', PAID],
];

const ANTHROPIC: typeof OPENAI = [
  ['POST', '/v1/messages', MESSAGES],
  ['POST', '/messages', MESSAGES],
  ['POST', '/v1/chat/completions', CHAT],
  ['POST', '/v1/messages/count_tokens', FREE],
  ['POST', '/messages/count_tokens', FREE],
  ['POST', '/v1/messages/batches/msgbatch_1/cancel', FREE],
  ['POST', '/v1/files', FREE],
  ['GET', '/v1/models', FREE],
  ['GET', '/v1/messages/batches/msgbatch_1/results', FREE],
  ['DELETE', '/v1/files/file_1', FREE],
  ['POST', '/v1/messages/batches', PAID],
  ['POST', '/v1/complete', PAID],
  ['POST', '/v1/sessions/s/events', PAID],
  ['PUT', '/v1/messages', PAID],
];

const GEMINI: typeof OPENAI = [
  ['POST', '/v1beta/models/gemini-4-neon:countTokens', FREE],
  ['POST', '/v1/models/gemini-4-neon:countTokens', FREE],
  ['POST', '/v1beta/files', FREE],
  ['POST', '/upload/v1beta/files', FREE],
  ['POST', '/v1beta/batches/b1:cancel', FREE],
  ['POST', '/v1beta/tunedModels/t1/operations/o1:cancel', FREE],
  ['POST', '/v1beta/fileSearchStores', FREE],
  ['PATCH', '/v1beta/tunedModels/t1', FREE],
  ['GET', '/v1beta/models', FREE],
  ['GET', '/v1beta/models/gemini-4-neon', FREE],
  ['DELETE', '/v1beta/cachedContents/c1', FREE],
  ['POST', '/v1beta/cachedContents', PAID],
  ['PATCH', '/v1beta/cachedContents/c1', PAID],
  ['POST', '/v1beta/tunedModels', PAID],
  ['POST', '/v1beta/fileSearchStores/s1:importFile', PAID],
  ['POST', '/v1beta/models/gemini-4-neon:batchGenerateContent', PAID],
  ['POST', '/v1beta/models/imagen-5:predict', LAZY],
  ['POST', '/v1beta/models/veo-5:predictLongRunning', LAZY],
  ['POST', '/v1beta/interactions', LAZY],
  ['POST', '/v1beta/openai/images/generations', PAID],
  ['POST', '/v1beta/models/gemini-4-neon%3AgenerateContent', PAID],
  ['POST', '/v1beta/models/gemini-4-neon;a:generateContent', PAID],
  ['PUT', '/v1beta/models/gemini-4-neon:generateContent', PAID],
];

/** Path spellings that a server may treat as metered or paid, so they must not be classified as free. */
const TRICKS = [
  '/v1/chat/completions/',
  '/v1//chat/completions',
  '/V1/Chat/Completions',
  '/v1/chat%2Fcompletions',
  '/v1/files/../chat/completions',
  '/v1/batches/../../v1/responses/x/cancel',
  '/v1/batches/%2e%2e/cancel',
  '/v1/batches/a/b/cancel',
  '/v1/responses/',
  '/v1/responses/a/b/cancel',
  '/v1/responses/../cancel',
  '/v1/v1/responses',
  '/v1/files/',
  '/v1/files;x',
  '/v1/uploads/../parts',
  '/v1/messages/../complete',
  '/v1/messages/batches/../cancel',
  'v1/files',
  '',
];

const TABLES: Readonly<Record<string, typeof OPENAI>> = {
  openai: OPENAI,
  anthropic: ANTHROPIC,
  gemini: GEMINI,
};

/** Whether the route is denied under a token limit. */
function isKept(route: Route): boolean {
  return route.kind === 'invalid' || (route.kind === 'unparsed' && route.paid);
}

// Omit the catalog's other providers, which use the same protocol as DeepSeek.
const DISTINCT = PROVIDERS.filter(
  ({ name, catalog }) => catalog?.protocol || !catalog || name === 'deepseek',
);

describe.each<Provider>(DISTINCT)('a $name route', (provider) => {
  const table = TABLES[provider.name] ?? [];

  it.each(table)('is classified correctly: %s %s', (method, path, expected) => {
    expect(routeOf(provider, method, path)).toEqual(expected);
  });

  // For a catalog provider, any path prefix may precede an endpoint.
  it.each(TRICKS.filter((path) => !(provider.catalog && path === '/v1/v1/responses')))(
    'is never free for a POST to %s',
    (path) => {
      expect(isKept(routeOf(provider, 'POST', path))).toBe(true);
    },
  );

  it('is paid for any other POST, PUT or PATCH', async () => {
    const known = new Set(table.filter(([, , route]) => route !== PAID).map(([, path]) => path));
    await fc.assert(
      fc.property(fc.constantFrom('POST', 'PUT', 'PATCH'), fc.webPath(), (method, path) => {
        fc.pre(!known.has(path));
        expect(isKept(routeOf(provider, method, path))).toBe(true);
      }),
    );
  });
});

describe('a model in the path', () => {
  const gemini = PROVIDERS.find(({ name }) => name === 'gemini') as Provider; // Gemini is always in the list.

  it.each([
    ['/v1beta/models/gemini-4-neon:generateContent', 'gemini-4-neon', false],
    ['/v1/models/gemini-2.5-pro:streamGenerateContent', 'gemini-2.5-pro', true],
    ['/v1alpha/tunedModels/mine-1:generateContent', 'tunedModels/mine-1', false],
    ['/v1beta/models/gemini-embedding-2:embedContent', 'gemini-embedding-2', false],
    ['/v1beta/models/gemini-embedding-2:batchEmbedContents', 'gemini-embedding-2', false],
  ])('is extracted from POST %s', (path, model, stream) => {
    const route = routeOf(gemini, 'POST', path);
    const parsed = route.kind === 'metered' ? route.endpoint.parseRequest(Buffer.from('{}')) : route;
    expect(parsed).toMatchObject({ facts: { calls: [{ kind: 'LLM', model }], stream } });
  });
});

describe('a route of a non-model service', () => {
  it('is a plain call that costs no tokens', () => {
    for (const method of ['GET', 'POST', 'DELETE']) {
      expect(routeOf(OTHER_SERVICE, method, '/send_email')).toEqual({
        kind: 'unparsed',
        paid: false,
        tools: ['send_email'],
      });
    }
  });

  it.each([
    '/v1/chat/completions',
    '/openai/deployments/x/Chat/Completions/',
    '/v1/messages',
    '/v1/responses',
    '/v1/responses/compact',
    '/v1/embeddings',
    '/v1/audio/speech',
  ])('is treated as paid if its suffix matches a model API: %s', (path) => {
    expect(routeOf(OTHER_SERVICE, 'POST', path)).toMatchObject(PAID);
    expect(routeOf(OTHER_SERVICE, 'GET', path)).toMatchObject({ kind: 'unparsed', paid: false });
  });
});
