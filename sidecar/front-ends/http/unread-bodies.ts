// The facts that a model call lacks if Flyball did not read its body as a model call.

import { type Fact, type MissingFacts, TOOL_FACTS } from '../../../core/decide/missing-facts.ts';
import { MAX_RATIO, maxDecodedBytes } from '../../protocol/content-encoding.ts';
import { mayBeJson } from '../../protocol/http/json-body.ts';
import { offersToolsToModel, TOOL_API_PATH } from '../../protocol/http/model-request.ts';
import { isMap } from '../../protocol/json/json.ts';
import type { Endpoint } from '../../protocol/protocol.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ToolBody } from './tool-protocol.ts';

/** The facts of a body that is too large to read. `sentBytes` is its compressed size. */
export function missingIfTooLarge(endpoint: Endpoint, maxBytes: number, sentBytes = maxBytes): MissingFacts {
  const why =
    maxDecodedBytes(sentBytes, maxBytes) < maxBytes
      ? `The compressed request body expands more than ${MAX_RATIO} times, so it is not read: send it uncompressed.`
      : `The request body is larger than ${maxBytes} bytes, so it is not read: send less, or raise --max-body (FLYBALL_MAX_BODY).`;
  return { facts: factsInBody(endpoint), why, fault: { class: 'TOO_LARGE', reason: 'BODY_TOO_LARGE' } };
}

/** The facts of a body in a format that only the provider reads. */
export function missingIfForeign(endpoint: Endpoint): MissingFacts {
  return {
    facts: factsInBody(endpoint),
    why: 'Flyball cannot read the format of the body: send it as JSON, with no content-encoding or one of gzip, deflate, br or zstd.',
    fault: { class: 'INVALID', reason: 'MALFORMED_REQUEST' },
  };
}

function factsInBody({ tools, turns, hidesToolCalls }: Endpoint): Fact[] {
  return [
    ...(tools !== undefined || hidesToolCalls ? TOOL_FACTS : []),
    ...(turns === undefined ? [] : (['conversation'] as const)),
    'user',
    'session',
    'model',
    'cost',
  ];
}

const AT_TOOL_SERVER: MissingFacts = {
  facts: TOOL_FACTS,
  why: 'This looks like a model call, but the upstream is not known to serve models: name its API, as in --upstream NAME=openai+URL.',
};

/**
 * The facts that a request to a tool server lacks, because it really offers tools to a model. A provider that is
 * configured under another name would otherwise bypass the tool rules. `body` is undefined if it was not read.
 */
export function missingAtToolServer(
  { messages, target, upstream, toolMessage }: ProxiedRequest,
  body: ToolBody | undefined,
): MissingFacts | undefined {
  const isPlain = toolMessage === undefined && upstream.declared === undefined;
  const isEmpty = messages.request.framing === 0 || body?.sent?.length === 0;
  if (!isPlain || isEmpty || messages.request.method !== 'POST') return undefined;
  const value = body?.json?.value;
  if (isMap(value)) return offersToolsToModel(value) ? AT_TOOL_SERVER : undefined;
  const mayOffer = value === undefined && (body?.seen === undefined || mayBeJson(body.seen));
  return mayOffer && TOOL_API_PATH.test(target.path) ? AT_TOOL_SERVER : undefined;
}
