// One account at a provider, for any API: whoever has its key can list, read and delete all of its objects.

import { randomBytes } from 'node:crypto';
import { createServer, type IncomingHttpHeaders, type IncomingMessage, type ServerResponse } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { zstdDecompressSync } from 'node:zlib';
import { WebSocketServer } from 'ws';
import { listen } from '../../../../lib/runtime/listen.ts';
import { ResumableUploads } from './resumable-uploads.ts';

export const ACCOUNT_KEY = 'sk-the-key-of-the-account';

type Stored = {
  readonly id: string;
  readonly collection: string;
  readonly content: string;
  readonly json: object;
};
export type Received = {
  readonly method: string;
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
};

const PREFIXES: Record<string, string> = {
  batches: 'batch_',
  containers: 'cntr_',
  conversations: 'conv_',
  files: 'file-',
  responses: 'resp_',
  uploads: 'upload_',
  vector_stores: 'vs_',
  videos: 'video_',
};

/** The collections into which Google's methods of a model put their objects. */
const CREATED_BY: Record<string, string> = {
  asyncBatchEmbedContent: 'batches',
  batchGenerateContent: 'batches',
  predictLongRunning: 'operations',
};

const JSON_TYPE = 'application/json';
const GOOGLE_KEY_ERROR = '{"error":{"details":[{"reason":"API_KEY_INVALID"}]}}';
const USAGE = { input_tokens: 1, output_tokens: 1, total_tokens: 2 };

function toReply(answer: object | string | undefined): [number, string, string] {
  if (answer === undefined) return [404, JSON_TYPE, '{"error":{"message":"Not found"}}'];
  return typeof answer === 'string' ? [200, 'text/plain', answer] : [200, JSON_TYPE, JSON.stringify(answer)];
}

export async function startAccount() {
  const objects: Stored[] = [];
  const received: Received[] = [];
  const socketEvents: string[] = [];
  const state = {
    key: ACCOUNT_KEY,
    beforeReply: undefined as (() => Promise<void>) | undefined,
    /** Replaces the body of the next response. */
    nextReply: undefined as string | undefined,
  };

  function create(path: string, content: string, more: object = {}): Stored {
    const last = path.split(/[/:]/).at(-1) ?? '';
    const collection = CREATED_BY[last] ?? last;
    const id = (PREFIXES[collection] ?? '') + randomBytes(24).toString('hex');
    const isGoogle = /v1beta|cachedContents|\/projects\//.test(path) && collection !== 'interactions';
    const kind = path.includes('/messages/') ? { type: 'message_batch' } : { object: collection };
    const json = { ...(isGoogle ? { name: `${collection}/${id}` } : { id, ...kind }), ...more };
    objects.unshift({ id, collection, content, json });
    return { id, collection, content, json };
  }

  /** Like a model, a response repeats what the objects that its request names contain. */
  function respond(body: string) {
    const { input, previous_response_id: previous = null } = JSON.parse(body);
    const known = objects.filter(({ id }) => body.includes(id));
    if (previous !== null && !known.some(({ id }) => id === previous)) return undefined;
    const text = [JSON.stringify(input), ...known.map(({ content }) => content)].join(' ');
    const output = [
      { type: 'message', id: 'msg_1', role: 'assistant', content: [{ type: 'output_text', text }] },
    ];
    const more = {
      object: 'response',
      status: 'completed',
      model: 'gpt-5-mini',
      previous_response_id: previous,
      output,
      usage: USAGE,
    };
    const response = create('/responses', text, more).json;
    const events = [
      { type: 'response.created', response: { ...response, status: 'in_progress', output: [] } },
      { type: 'response.completed', response },
    ];
    return { response, events };
  }

  function list(collection: string, query: URLSearchParams) {
    const all = objects.filter((each) => each.collection === collection);
    const cursor = query.get('after') ?? query.get('after_id') ?? query.get('pageToken');
    const from = all.findIndex(({ id }) => id === cursor) + 1;
    const page = all.slice(from, from + Number(query.get('limit') ?? query.get('pageSize') ?? 20));
    const [items, last] = [page.map(({ json }) => json), page.at(-1)?.id];
    const hasMore = from + page.length < all.length;
    return query.has('pageSize')
      ? { [collection]: items, nextPageToken: hasMore ? last : undefined }
      : { object: 'list', data: items, has_more: hasMore, first_id: page[0]?.id, last_id: last };
  }

  function use(method: string, path: string, object: Stored): object | string {
    if (method === 'DELETE' && path.endsWith(object.id)) objects.splice(objects.indexOf(object), 1);
    if (path.endsWith('/content')) return object.content;
    if (path.endsWith('/complete')) {
      const parts = received.filter(({ url }) => url.endsWith(`${object.id}/parts`));
      const content = parts.map(({ body }) => /\r\n\r\n(.*)\r\n--/s.exec(body)?.[1]).join('');
      const purpose = /"purpose":"(\w+)"/.exec(object.content)?.[1];
      return { ...object.json, file: create('/files', content, { purpose }).json };
    }
    if (object.collection !== 'batches' || 'output_file_id' in object.json) return object.json;
    const results = create('/files', `results of ${object.content}`, { purpose: 'batch_output' });
    return Object.assign(object.json, { output_file_id: results.id });
  }

  function answer({ method, url, body }: Received): object | string | undefined {
    const { pathname: path, searchParams } = new URL(url, 'http://account');
    const named = objects.find(({ id }) => path.includes(id));
    if (named !== undefined) return use(method, path, named);
    if (method === 'POST' && path.endsWith('/responses')) return respond(body)?.response;
    if (/[\w-]{40}/.test(path)) return undefined;
    return method === 'POST' ? create(path, body).json : list(path.split('/').at(-1) ?? '', searchParams);
  }

  /** Returns the status, the content type and the body of the response. */
  function reply(request: Received): [number, string, string] {
    const { url, headers, body } = request;
    if (![state.key, 'own-key'].some((key) => JSON.stringify(headers).includes(key)))
      return url.includes('v1beta') ? [400, JSON_TYPE, GOOGLE_KEY_ERROR] : [401, JSON_TYPE, '{}'];
    const events = body.includes('"stream":true') ? respond(body)?.events : undefined;
    const frames = events?.map((event) => `event: ${event.type}\ndata: ${JSON.stringify(event)}\n\n`);
    if (frames !== undefined) return [200, 'text/event-stream', frames.join('')];
    return toReply(answer(request));
  }

  const uploads = new ResumableUploads((content, file) => create('/v1beta/files', content, file).json);

  async function serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = '', url = '', headers } = request;
    const bytes = await buffer(request);
    const body = (headers['content-encoding'] === 'zstd' ? zstdDecompressSync(bytes) : bytes).toString();
    received.push({ method, url, headers, body });
    await state.beforeReply?.();
    if (uploads.serve({ method, url, headers, body }, response)) return;
    const [status, type, text] = reply({ method, url, headers, body });
    if (url.endsWith('/session')) response.setHeader('mcp-session-id', 'of-the-account');
    response.writeHead(status, { 'content-type': type, 'set-cookie': 'session=of-the-account' });
    response.end(state.nextReply ?? text);
    state.nextReply = undefined;
  }

  const server = createServer(serve);
  const sockets = new WebSocketServer({ server }).on('connection', (socket, { headers, url = '' }) => {
    received.push({ method: 'GET', url, headers, body: '' });
    socket.on('message', (message) => {
      socketEvents.push(String(message));
      if (!url.endsWith('/responses')) return;
      const missing = { type: 'error', status: 400, error: { code: 'previous_response_not_found' } };
      for (const event of respond(String(message))?.events ?? [missing]) socket.send(JSON.stringify(event));
    });
  });
  const url = `http://127.0.0.1:${await listen(server, '127.0.0.1', 0)}`;
  const close = (): void => {
    for (const socket of sockets.clients) socket.terminate();
    server.close().closeAllConnections();
  };
  return { url, objects, received, socketEvents, state, create, close };
}
