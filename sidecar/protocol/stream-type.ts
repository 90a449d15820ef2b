// The content types of streamed responses, in all protocols.

import { EVENT_STREAM_TYPE } from './bedrock/event-stream/frame.ts';

const TEXT_STREAM = /^(?:text\/event-stream|application\/x-ndjson)/i;

/** Whether a response of this type is a series of events: server-sent ones, lines of JSON, or Amazon's frames. */
export function isStreamType(contentType: string): boolean {
  return TEXT_STREAM.test(contentType) || contentType === EVENT_STREAM_TYPE;
}
