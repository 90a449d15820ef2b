// Records the tools that real agents offer to their models in offers.jsonl, a line for each tool. The lines have the
// shapes of the parameters, and none of the agents' descriptions. offers.test.ts checks `restrictedActions` against them.

import { readFileSync, writeFileSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { findActionParameters } from '../../../core/action/tool-schema.ts';
import { tools as messages } from '../../../sidecar/protocol/anthropic/messages/tools/dialect.ts';
import { tools as converse } from '../../../sidecar/protocol/bedrock/converse/tools/dialect.ts';
import { tools as gemini } from '../../../sidecar/protocol/gemini/generate/tools/dialect.ts';
import { isMap, mapOf, parseJson } from '../../../sidecar/protocol/json/json.ts';
import { tools as chat } from '../../../sidecar/protocol/openai/chat/tools/dialect.ts';
import { tools as responses } from '../../../sidecar/protocol/openai/responses/tools/dialect.ts';
import { RequestDocument } from '../../../sidecar/protocol/tool-calls/request-document.ts';
import type { Offer, ToolDialect } from '../../../sidecar/protocol/tool-calls/tool-dialect.ts';
import type { MockSockets } from '../../sidecar/front-ends/websocket/mock-sockets.ts';
import { withFileLock } from '../file-lock.ts';

/** A tool that the agent runs, and the clients that offer it in this shape. */
export type RecordedTool = {
  readonly names: readonly string[];
  readonly clients: readonly string[];
  readonly schema?: unknown;
};

const FILE = new URL('offers.jsonl', import.meta.url);

const DIALECTS: readonly (readonly [RegExp, ToolDialect])[] = [
  [/\/messages\b/, messages],
  [/\/responses\b/, responses],
  [/\/chat\b/, chat],
  [/enerateContent\b/, gemini],
  [/\/converse\b/, converse],
];

export type SentRequest = { readonly url: string; readonly body: Buffer };

export function readRecordedTools(): RecordedTool[] {
  return readFileSync(FILE, 'utf8')
    .split('\n')
    .filter(Boolean)
    .map((line) => JSON.parse(line));
}

/** Replaces the lines of one client with the tools in its requests, and returns any problems. */
export async function recordOffers(client: string, requests: readonly SentRequest[]): Promise<string[]> {
  const offers = requests.flatMap(offersOf);
  const own = offers.filter(({ isRunByProvider }) => !isRunByProvider);
  await withFileLock(FILE, () => save(client, own));
  const dependsOnProse = ({ names: [name = ''], schema, description }: Offer): boolean =>
    !isDeepStrictEqual(
      findActionParameters({ name, schema, description }),
      findActionParameters({ name, schema: toShape(schema) }),
    );
  return [
    ...offers.flatMap(({ unknownType }) => (unknownType ? [`unknown type ${unknownType}`] : [])),
    ...own.filter(dependsOnProse).map(({ names }) => `the descriptions change how ${names[0]} is recognized`),
  ];
}

/** Returns the requests that came over a WebSocket. */
export function sentOver({ received }: MockSockets): SentRequest[] {
  return received.map((message) => ({ url: '/responses', body: Buffer.from(message) }));
}

function offersOf({ url, body }: SentRequest): Offer[] {
  const offers: Offer[] = [];
  const dialect = DIALECTS.find(([pattern]) => pattern.test(url))?.[1];
  if (isMap(parseJson(body)))
    dialect?.filterOffers(new RequestDocument(body), (offer) => offers.push(offer) > 0);
  return offers;
}

/** A schema without its descriptions, defaults and bounds. */
function toShape(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(toShape);
  if (!isMap(schema)) return undefined;
  const toShapes = (named: unknown) =>
    named && Object.fromEntries(Object.entries(mapOf(named)).map(([name, each]) => [name, toShape(each)]));
  return {
    type: schema.type,
    enum: schema.enum,
    const: schema.const,
    $ref: schema.$ref,
    $defs: toShapes(schema.$defs),
    properties: toShapes(schema.properties),
    ...Object.fromEntries(
      ['items', 'anyOf', 'oneOf', 'allOf'].map((field) => [field, toShape(schema[field])]),
    ),
  };
}

function save(client: string, offers: readonly Offer[]): void {
  const all: RecordedTool[] = [
    ...readRecordedTools().map((tool) => ({
      ...tool,
      clients: tool.clients.filter((name) => name !== client),
    })),
    ...offers.map(({ names, schema }) => ({ names, clients: [client], schema: toShape(schema) })),
  ];
  const lines = [
    ...Map.groupBy(all, ({ names, schema }) => JSON.stringify([names, schema])).values(),
  ].flatMap((same) => {
    const clients = [...new Set(same.flatMap((tool) => tool.clients))].sort();
    return clients.length === 0 ? [] : [`${JSON.stringify({ ...same[0], clients })}\n`];
  });
  writeFileSync(FILE, lines.sort().join(''));
}
