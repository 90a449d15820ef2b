// The routes on which a sidecar or a gateway lends a provider's key, and what each does with the objects that the provider
// stores. A test takes every route of the official SDKs, and fails on one that is neither here nor known to be denied.

import type { Service } from '../../protocol/protocol.ts';
import { routeOf } from '../../protocol/route.ts';

/**
 * What a request does. The body of any request may also refer to stored objects.
 * - call: runs or describes a model.
 * - sealed: creates or uses objects that cannot be listed, such as responses. Their ids are sealed to the caller.
 * - create: creates an object that gets an owner.
 * - upload: creates a file, whose content may become the input of a batch.
 * - part: uploads a piece of a file. Its body is never read.
 * - complete: creates a file from its pieces.
 * - batch: creates a batch.
 * - poll: returns the state of a batch or an operation, which names its result files.
 * - list, use, delete: lists such objects, reads or changes one, or deletes one.
 * - opened: unknown, but allowed by --key-routes.
 */
export type KeyRouteKind =
  | 'call'
  | 'sealed'
  | 'create'
  | 'upload'
  | 'part'
  | 'complete'
  | 'batch'
  | 'poll'
  | 'list'
  | 'use'
  | 'delete'
  | 'opened';

/**
 * How an object with an owner ends.
 * - stored: It stays until it is deleted. A file may also have a fixed expiry.
 * - cache: It expires, at a time that its owner can change.
 * - job: A batch, an operation or an upload in parts. It is soon of no use, but most providers cannot delete it.
 */
export type ObjectLife = 'stored' | 'cache' | 'job';

export type KeyRoute = {
  readonly kind: KeyRouteKind;
  /** The object with an owner that the path names, if any. */
  readonly id?: string | undefined;
  /** How the objects of this route end. The default is `stored`. */
  readonly life?: ObjectLife | undefined;
};

const BATCHES = '(?:batches|messages/batches|batch/jobs)';
const OWNED = `(?:files|vector_stores|videos|cachedContents|${BATCHES})`;
const SEALED = '(?:responses|conversations|containers|interactions)';
const MODEL = '(?:/publishers/NAME)?/models/[\\w.@-]+';

/**
 * Each pattern matches a method and a path without its prefix, and the first match wins. `ID` is an object with an owner,
 * and `NAME` is any other segment. Metered routes need no pattern unless they store objects.
 */
const PATTERNS: readonly (readonly [KeyRouteKind, string])[] = [
  ['poll', `GET ${MODEL}/operations/ID`],
  ['call', '(?:GET|HEAD) (?:/publishers/NAME)?/models(?:/(?!.*operations).+)?'],
  ['call', '(?:GET|HEAD) /api/(?:hello|ps|tags|version)'],
  ['call', 'POST /(?:messages/count_tokens|(?:responses|chat/completions)/input_tokens)'],
  ['call', 'POST /(?:tokenize|tokenize-text|detokenize|apply-template|api/show)'],
  ['call', `POST ${MODEL}:(?:countTokens|computeTokens|fetchPredictOperation)`],
  ['call', 'POST /model/[^/]+/(?:count-tokens|invoke)'],
  ['call', 'POST /(?:(?:chat/)?(?:moderations|classifications)|decisions|images|ocr|rerank|reranking|score)'],
  ['call', 'POST /(?:completions?|embeddings?|infill)'],
  ['sealed', `POST /${SEALED}`],
  [
    'sealed',
    `(?:GET|POST|DELETE) /${SEALED}/[\\w=+%-]+(?:/(?:cancel|input_items|(?:items|files)(?:/NAME(?:/content)?)?))?`,
  ],
  ['upload', 'POST /files'],
  ['create', 'POST /(?:uploads|vector_stores|cachedContents|videos(?:/(?:edits|extensions|generations))?)'],
  ['create', 'POST /videos/ID/remix'],
  ['create', `POST ${MODEL}:predictLongRunning`],
  ['part', 'POST /uploads/ID/parts'],
  ['complete', 'POST /uploads/ID/complete'],
  ['batch', `POST /${BATCHES}`],
  ['batch', `POST ${MODEL}:(?:batchGenerateContent|asyncBatchEmbedContent)`],
  ['poll', `GET /${BATCHES}/ID`],
  ['poll', `POST /${BATCHES}/ID[/:]cancel`],
  ['list', `GET /${OWNED}`],
  ['delete', `DELETE /${OWNED}/ID`],
  ['use', 'GET /(?:files|videos)/(?!characters$)ID(?:/content|/url|:download)?'],
  ['use', 'GET /messages/batches/ID/results'],
  ['use', 'POST /uploads/ID/cancel'],
  ['use', '(?:GET|PATCH) /cachedContents/ID'],
  ['use', '(?:GET|POST|DELETE) /vector_stores/ID(?:/search|/(?:files|file_batches)(?:/NAME){0,2})?'],
];

const ROUTES = PATTERNS.map(([kind, pattern]) => ({
  kind,
  pattern: new RegExp(`^${pattern.replace('ID', '(?<id>NAME)').replaceAll('NAME', '[\\w-]{1,200}')}$`),
}));

const LIVES: readonly (readonly [ObjectLife, RegExp])[] = [
  ['cache', /^\/cachedContents(?:\/|$)/],
  ['job', new RegExp(`^/(?:${BATCHES}|uploads)(?:/|$)`)],
  [
    'job',
    /(?:\/operations\/[\w-]+|:(?:batchGenerateContent|asyncBatchEmbedContent|predictLongRunning|fetchPredictOperation))$/,
  ],
];

/**
 * What precedes the path of a resource: everything up to the first API version, and the parts by which Azure, Gemini and
 * Vertex AI select an API, a deployment or a project.
 */
const PREFIX =
  /^(?:(?:\/[\w.-]+){0,4}?\/v\d\w*(?=\/))?(?:\/openai(?=\/)(?:\/deployments\/[\w.-]+)?|\/projects\/[\w.-]+\/locations\/[\w-]+)?/;

/** The WebSockets that join a session of someone else. */
const JOINS_SESSION = /\/live\/sessions\/./;

/** Classifies a request to a provider. Returns undefined if the key is not lent on it. `path` has no query. */
export function keyRouteOf(service: Service, method: string, path: string): KeyRoute | undefined {
  const resource = path.replace(PREFIX, '');
  const request = `${method} ${resource}`;
  for (const { kind, pattern } of ROUTES) {
    const match = pattern.exec(request);
    if (match !== null)
      return { kind, id: match.groups?.id, life: LIVES.find(([, ending]) => ending.test(resource))?.[0] };
  }
  const { kind } = routeOf(service, method, path);
  if (kind !== 'metered' && kind !== 'lazy') return undefined;
  return { kind: path.endsWith('/responses') ? 'sealed' : 'call' };
}

/** Whether the key is lent to a WebSocket that the sidecar supports. */
export function isKeySocket(path: string): boolean {
  return !JOINS_SESSION.test(path);
}
