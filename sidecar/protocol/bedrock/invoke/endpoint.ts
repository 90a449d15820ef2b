// The `Endpoint` for invoke and invoke-with-response-stream, whose bodies use the model vendor's native format.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { messages } from '../../anthropic/messages/endpoint.ts';
import { parseInSteps as parseMessages } from '../../anthropic/messages/request.ts';
import { tools as messagesTools } from '../../anthropic/messages/tools/dialect.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { chat } from '../../openai/chat/endpoint.ts';
import { tools as chatTools } from '../../openai/chat/tools/dialect.ts';
import type { Endpoint, ParsedRequest } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { tools as converseTools } from '../converse/tools/dialect.ts';
import { turns } from '../converse/turns.ts';
import { inFrames } from '../event-stream/framing.ts';
import { makerOf } from '../model-id.ts';
import { type CalledModel, parseInSteps } from '../request.ts';
import { createUsageReader } from './usage.ts';

const ANTHROPIC_FORMAT = { ...messages, tools: inFrames(messagesTools, 'chunks') };
/** Amazon's Nova models use the Converse message and event format. */
const AMAZON_FORMAT = { turns, tools: inFrames(converseTools, 'chunks') };
/** The other vendors whose models call tools follow OpenAI's chat completions. */
const OPENAI_FORMAT = { ...chat, tools: inFrames(chatTools, 'chunks') };

/**
 * Returns the streaming or non-streaming endpoint for a model. If an opaque ARN hides the model, it is assumed to be an
 * Anthropic model.
 */
export function invoke(model: string, stream: boolean): Endpoint {
  const maker = makerOf(model);
  const form = model.includes('embed') ? 'embedding' : 'native';
  // Cohere's models use their own tool call format.
  const called: CalledModel = { model, stream, form, hidesCalls: maker === undefined || maker === 'cohere' };
  const parse = (scan: JsonScan): Steps<ParsedRequest> =>
    maker === 'anthropic' || (maker === undefined && scan.bytes.includes('"anthropic_version"'))
      ? parseOfAnthropic(scan, called)
      : parseInSteps(scan, called);
  const ofOthers = maker === 'amazon' ? AMAZON_FORMAT : OPENAI_FORMAT;
  return {
    ...(maker === 'anthropic' || maker === undefined ? ANTHROPIC_FORMAT : ofOthers),
    ...jsonParsers(parse),
    createUsageReader,
  };
}

/** The path determines the model and whether it streams, regardless of the body. */
function* parseOfAnthropic(scan: JsonScan, { model, stream }: CalledModel): Steps<ParsedRequest> {
  const parsed = yield* parseMessages(scan);
  if (parsed.kind === 'invalid') return parsed;
  const calls = parsed.facts.calls.map((call) => ({ ...call, model }));
  return { kind: 'parsed', facts: { ...parsed.facts, calls, stream } };
}
