// The `Endpoint` for POST /chat/completions.

import type { Usage } from '../../../../core/call/usage.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { KeySearch } from '../../json/key-search.ts';
import type { Endpoint, ResponseHeadInfo, ResponseOptions, UsageReader } from '../../protocol.ts';
import { jsonParsers } from '../../read-request/request-reader.ts';
import { createEitherReader } from '../../read-response/either-reader.ts';
import { JsonResponseReader } from '../../read-response/json-response-reader.ts';
import { type ResponseShape, shapeOf } from '../../read-response/response-shape.ts';
import { StreamReader, type StreamShape } from '../../read-response/stream-reader.ts';
import { label, objectWith, TEXT, TextEvents } from '../../read-response/text-events.ts';
import { laterUsage, type ReportPart, type UsageCollector } from '../../usage-collector.ts';
import { LastUsage, readTokenUsage } from '../token-usage.ts';
import { ExtraEventFilter } from './extra-event.ts';
import { parseInSteps } from './request.ts';
import { tools } from './tools/dialect.ts';
import { turns } from './turns.ts';

export const chat: Endpoint = { ...jsonParsers(parseInSteps), createUsageReader, tools, turns };

/** Some servers report usage or errors inside a choice (Moonshot, OpenRouter) or in their own field (Groq). */
const REPORT = { usage: 'usage', error: 'error' } as const;
const OUTERMOST = { ...REPORT, model: 'model', service_tier: 'tier', timings: 'timings' } as const;

/** A non-streaming response. */
export const CHAT_RESPONSE: ResponseShape = {
  ...shapeOf({ ...OUTERMOST, choices: shapeOf(REPORT, 'text'), x_groq: shapeOf(REPORT) }),
  usual: shapeOf({ ...OUTERMOST, choices: 'text' }),
};

const CHUNK = { ...OUTERMOST, choices: shapeOf(REPORT), x_groq: shapeOf(REPORT) } as const;

/** The text fields of a delta. Images and audio are in other fields. */
const DELTA = shapeOf({ content: 'text', reasoning: 'text', reasoning_content: 'text', tool_calls: 'text' });

/**
 * Matches a choice whose delta has one text field. A choice with `logprobs` tokens does not match, because those tokens
 * may reveal a tool call.
 */
const TEXT_DELTA = objectWith(
  `"(?:content|reasoning|reasoning_content)":${TEXT}`,
  '(?:"role":"assistant"|"(?:content|reasoning|reasoning_content|refusal|tool_calls)":null)',
);
const TEXT_CHOICE = objectWith(
  `"delta":${TEXT_DELTA}`,
  `(?:${label('index')}|"(?:logprobs|finish_reason)":null)`,
);

/** The chunks that carry a text or reasoning delta. */
export const texts = new TextEvents(
  objectWith(
    String.raw`"choices":\[${TEXT_CHOICE}\]`,
    label('id|object|created|model|service_tier|system_fingerprint|usage|obfuscation'),
  ),
  { repeatsHead: true },
);

/**
 * The format of a chat completion stream. If usage was requested, every chunk has a `usage` field near its end. The
 * field is null in all chunks but one.
 */
const CHAT_STREAM: StreamShape = {
  event: shapeOf(CHUNK),
  longEvent: shapeOf({ ...CHUNK, choices: shapeOf({ ...REPORT, delta: DELTA, text: 'text' }) }),
  report: new KeySearch('usage'),
  repeatsText: false,
  texts,
  // No event ends a tool call, so a client may leave as soon as the arguments parse.
  endKeys: [new KeySearch('tool_calls'), new KeySearch('finish_reason')],
};

/**
 * Creates a usage reader for one response, streamed or not. If the sidecar asked for the usage event, the reader
 * removes it from the stream. That is impossible in a compressed response (see `EncodedReader`).
 * llama-server streams its `timings` in the usage event, so they are removed with it.
 */
function createUsageReader(requested: ResponseOptions, head: ResponseHeadInfo): UsageReader {
  const { answers = 1 } = requested;
  const report = answers > 1 ? new ChoiceUsage(answers) : new LastUsage(readTokenUsage);
  const filter = requested.usageSpliced ? new ExtraEventFilter() : undefined;
  return createEitherReader(requested, head, (isStream) =>
    isStream ? new StreamReader(CHAT_STREAM, report, filter) : new JsonResponseReader(CHAT_RESPONSE, report),
  );
}

/**
 * Collects the usage of a response with several choices. Most servers report the usage of all choices together, either
 * once or cumulatively. llama-server is different. In a stream it reports each choice separately, and in a
 * non-streaming response it reports only the first choice. It counts the prompt once per choice, as its own metrics do.
 * llama-server is recognized by its `timings` field, regardless of the upstream's name.
 */
class ChoiceUsage implements UsageCollector {
  readonly #choices: number;
  #last: Usage | undefined = undefined;
  readonly #sum = { inputTokens: 0, cacheReadTokens: 0, outputTokens: 0 };
  #reports = 0;
  #hasTimings = false;

  /** `choices` is the number of choices requested, summed over all prompts. */
  constructor(choices: number) {
    this.#choices = choices;
  }

  /** The total usage. A choice without a report is assumed to have the average input of the others. */
  get usage(): Usage | undefined {
    // If there are more reports than choices, the reports must be cumulative.
    if (this.#last === undefined || !this.#hasTimings || this.#reports > this.#choices) return this.#last;
    const scale = this.#choices / this.#reports;
    return {
      inputTokens: Math.ceil(this.#sum.inputTokens * scale),
      cacheReadTokens: Math.ceil(this.#sum.cacheReadTokens * scale),
      cacheWriteTokens: 0,
      outputTokens: this.#sum.outputTokens,
      summedChoices: this.#reports === this.#choices ? 'all' : 'some',
    };
  }

  read(scan: JsonScan, part: ReportPart): (() => void) | undefined {
    if (part === 'timings') {
      scan.skip();
      return () => {
        this.#hasTimings = true;
      };
    }
    const usage = readTokenUsage(scan);
    return usage && (() => this.#add(usage));
  }

  #add(usage: Usage): void {
    this.#last = laterUsage(this.#last, usage);
    this.#reports += 1;
    this.#sum.inputTokens += usage.inputTokens;
    this.#sum.cacheReadTokens += usage.cacheReadTokens;
    this.#sum.outputTokens += usage.outputTokens;
  }
}
