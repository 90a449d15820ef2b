// Builds the requests that the gateway sends after a caller's: to undo a creation, to read a new file, or to learn
// when an object expires.

import { NO_BYTES } from '../../../transport/http1/body-piece.ts';
import { withoutFields } from '../../../transport/http1/fields.ts';
import { IncomingBody } from '../../../transport/http1/incoming-body.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import type { Crossing } from '../../http/boundary.ts';
import { BODY_HEADERS } from '../../http/header-pass.ts';

/** The end of a creation's path, and the method and the path that replace it. */
type Route = readonly [ending: RegExp, method: 'DELETE' | 'GET' | 'POST', path: string];

const DOWNLOADS: readonly Route[] = [[/\/uploads\/[\w-]+\/complete$/, 'GET', '/files/ID/content']];

const LOOKUPS: readonly Route[] = [
  [/\/(?:batches|batch\/jobs)(?:\/[\w-]+(?:\/cancel)?)?$/, 'GET', '/files/ID'],
  [/\/cachedContents\/[\w-]+$/, 'GET', '$&'],
];

/** The first match wins. */
const REMOVALS: readonly Route[] = [
  [/\/upload(\/v\d\w*)\/files$/, 'DELETE', '$1/files/ID'],
  [/\/uploads\/[\w-]+\/complete$/, 'DELETE', '/files/ID'],
  [/\/videos(?:\/[\w-]+){0,2}$/, 'DELETE', '/videos/ID'],
  [/\/(?:files|vector_stores|cachedContents)$/, 'DELETE', '$&/ID'],
  [/\/(?:uploads|batches|batch\/jobs)$/, 'POST', '$&/ID/cancel'],
  [/\/models\/[\w.@-]+:(?:batchGenerateContent|asyncBatchEmbedContent)$/, 'POST', '/batches/ID:cancel'],
];

/** The headers and the query parameters that describe the creation alone. */
const CREATION_HEADERS = [
  ...BODY_HEADERS,
  ...['content-type', 'content-length', 'expect', 'idempotency-key'],
  ...['command', 'offset', 'protocol'].map((name) => `x-goog-upload-${name}`),
];
const CREATION_PARAMETER = /^upload(?:_id|_protocol|Type)=/;
/** The query parameters that a lookup keeps. Others page a list, select fields or describe a change. */
const LOOKUP_PARAMETER = /^(?:api-version|key)=/;

export type FollowUp = {
  readonly messages: Omit<Messages, 'response'>;
  readonly target: Crossing['target'];
};

/** Returns the request that deletes or cancels the object that `crossing` has created; undefined if there is none. */
export function toRemoval(crossing: Crossing, id: string): FollowUp | undefined {
  return toFollowUp(crossing, id, REMOVALS);
}

/** Returns the request for the content of the file that `crossing` has joined from parts; undefined if it has not. */
export function toDownload(crossing: Crossing, id: string): FollowUp | undefined {
  return toFollowUp(crossing, id, DOWNLOADS);
}

/** Returns the request for the description of the cache that `crossing` names, or of a result file of its batches. */
export function toLookup(crossing: Crossing, id: string): FollowUp | undefined {
  return toFollowUp(crossing, id, LOOKUPS, (parameter) => LOOKUP_PARAMETER.test(parameter));
}

function toFollowUp(
  { messages, target }: Crossing,
  id: string,
  routes: readonly Route[],
  isKept = (parameter: string): boolean => parameter !== '' && !CREATION_PARAMETER.test(parameter),
): FollowUp | undefined {
  const [sent = '', query = ''] = target.pathAndQuery.split(/\?(.*)/s);
  const found = routes.find(([ending]) => ending.test(target.path) && ending.test(sent));
  if (found === undefined) return undefined;
  const [ending, method, template] = found;
  const toPath = (path: string): string => path.replace(ending, template.replace('ID', id));
  const kept = query.split('&').filter(isKept);
  const fields = withoutFields(messages.request.fields, CREATION_HEADERS);
  return {
    messages: {
      request: { ...messages.request, method, fields, framing: 0, expectation: undefined },
      body: IncomingBody.of(NO_BYTES),
      // The object must also be removed if its creator has disconnected.
      connection: { id: messages.connection.id, isOpen: true },
    },
    target: {
      ...target,
      followed: undefined,
      path: toPath(target.path),
      pathAndQuery: toPath(sent) + (kept.length > 0 ? `?${kept.join('&')}` : ''),
    },
  };
}
