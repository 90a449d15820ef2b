// The endpoint for every kind of request, and helpers that scan a request in steps of a given size.

import { runToCompletion, type Steps } from '../../../lib/runtime/slices.ts';
import { messages } from '../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { embedContent, embedContents } from '../../../sidecar/protocol/gemini/embeddings/endpoint.ts';
import { generate } from '../../../sidecar/protocol/gemini/generate/endpoint.ts';
import { outlineOf } from '../../../sidecar/protocol/json/json-outline.ts';
import { JsonScan } from '../../../sidecar/protocol/json/json-scan.ts';
import { chat } from '../../../sidecar/protocol/openai/chat/endpoint.ts';
import { hostedChat } from '../../../sidecar/protocol/openai/chat/hosted-chat.ts';
import { embeddings } from '../../../sidecar/protocol/openai/embeddings/endpoint.ts';
import { responses } from '../../../sidecar/protocol/openai/responses/endpoint.ts';
import type { Endpoint, ParsedRequest } from '../../../sidecar/protocol/protocol.ts';

export const ENDPOINTS = {
  chat,
  responses,
  embeddings,
  messages,
  hosted: hostedChat((model) => `hosted-${model}`),
  generate: generate('gemini', true),
  embed: embedContent('gemini'),
  batch: embedContents('gemini'),
};

/** Without `stepBytes`, the scan has no outline. */
export function outlined(body: Buffer, stepBytes: number | undefined): JsonScan {
  return new JsonScan(
    body,
    0,
    body.length,
    stepBytes === undefined ? undefined : runToCompletion(outlineOf(body, stepBytes)),
  );
}

export function parseOutlined(endpoint: Endpoint, body: Buffer, stepBytes: number): Steps<ParsedRequest> {
  if (endpoint.parseInSteps === undefined) throw new Error('the endpoint reads only at once');
  return endpoint.parseInSteps(outlined(body, stepBytes));
}
