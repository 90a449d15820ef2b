// Detects whether a response is a JSON document or an event stream. The content type may be wrong, because SDKs ignore
// it and expect what they requested.

import type { Usage } from '../../../core/call/usage.ts';
import type {
  JobState,
  ResponseEnding,
  ResponseHeadInfo,
  ResponseOptions,
  UsageReader,
} from '../protocol.ts';
import { readerFor } from './encoded-reader.ts';

/** White space, and the bytes of a byte order mark. */
const BLANK: ReadonlySet<number> = new Set(Buffer.from(' \t\r\n\ufeff'));
const BEGINS_JSON = Buffer.from('{[');
/** The first bytes of an SSE line: a comment, `data`, `event`, `id` or `retry`. */
const BEGINS_EVENT = Buffer.from(':deir');

/** Creates a reader for the decoded response. */
type CreateReader = (isStream: boolean) => UsageReader;

/**
 * Creates a reader for one response. If the request and the content type disagree about streaming, the first byte
 * decides.
 */
export function createEitherReader(
  { stream }: ResponseOptions,
  head: ResponseHeadInfo,
  create: CreateReader,
): UsageReader {
  const type = head.contentType.toLowerCase();
  const isLabelledStream = type.startsWith('text/event-stream');
  if (stream === isLabelledStream) return readerFor(head, create(stream));
  return readerFor(head, new EitherReader(create, isLabelledStream || !type.includes('json')));
}

class EitherReader implements UsageReader {
  private readonly create: CreateReader;
  private inner: UsageReader;
  private hasBegun = false;

  /** `isStream` is used as the default if the first byte of the body matches neither format. */
  constructor(create: CreateReader, isStream: boolean) {
    this.create = create;
    this.inner = create(isStream);
  }

  get outputBytes(): number {
    return this.inner.outputBytes;
  }

  get leastTokens(): number | undefined {
    return this.inner.leastTokens;
  }

  get possibleEndBytes(): number | undefined {
    return this.inner.possibleEndBytes;
  }

  get ending(): ResponseEnding {
    return this.inner.ending ?? 'open';
  }

  get isBlank(): boolean {
    return this.inner.isBlank === true;
  }

  get job(): JobState | undefined {
    return this.inner.job;
  }

  usage(): Usage | undefined {
    return this.inner.usage();
  }

  push(chunk: Buffer): Buffer {
    if (!this.hasBegun) {
      const first = chunk.find((byte) => !BLANK.has(byte));
      if (first === undefined) return chunk;
      this.hasBegun = true;
      const isStream = BEGINS_EVENT.includes(first);
      if (isStream || BEGINS_JSON.includes(first)) this.inner = this.create(isStream);
    }
    return this.inner.push(chunk);
  }

  end(): Buffer {
    return this.inner.end();
  }
}
