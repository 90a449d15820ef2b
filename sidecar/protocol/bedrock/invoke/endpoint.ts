// The `Endpoint` for invoke and invoke-with-response-stream, whose bodies are those of the model's maker.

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

const OF_ANTHROPIC = { ...messages, tools: inFrames(messagesTools, 'chunks') };
/** Amazon's Nova models have the messages and events of converse. */
const OF_AMAZON = { turns, tools: inFrames(converseTools, 'chunks') };
/** The other makers whose models call tools follow OpenAI's chat completions. */
const OF_OTHERS = { ...chat, tools: inFrames(chatTools, 'chunks') };

/** The endpoint of one model, as a stream or not. A model that an ARN hides is expected to be Anthropic's. */
export function invoke(model: string, stream: boolean): Endpoint {
  const maker = makerOf(model);
  const form = model.includes('embed') ? 'embedding' : 'native';
  // Cohere's models call tools in a form of their own.
  const called: CalledModel = { model, stream, form, hidesCalls: maker === undefined || maker === 'cohere' };
  const parse = (scan: JsonScan): Steps<ParsedRequest> =>
    maker === 'anthropic' || (maker === undefined && scan.bytes.includes('"anthropic_version"'))
      ? parseOfAnthropic(scan, called)
      : parseInSteps(scan, called);
  const ofOthers = maker === 'amazon' ? OF_AMAZON : OF_OTHERS;
  return {
    ...(maker === 'anthropic' || maker === undefined ? OF_ANTHROPIC : ofOthers),
    ...jsonParsers(parse),
    createUsageReader,
  };
}

/** The path says which model is called and whether it streams, whatever the body says. */
function* parseOfAnthropic(scan: JsonScan, { model, stream }: CalledModel): Steps<ParsedRequest> {
  const parsed = yield* parseMessages(scan);
  if (parsed.kind === 'invalid') return parsed;
  const calls = parsed.facts.calls.map((call) => ({ ...call, model }));
  return { kind: 'parsed', facts: { ...parsed.facts, calls, stream } };
}
