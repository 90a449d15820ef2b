// Distinguishes an event stream from a non-streaming response.

import type { ResponseHeadInfo, ResponseOptions } from '../../protocol.ts';
import { EVENT_STREAM_TYPE } from './frame.ts';

/**
 * Whether a response is an event stream. SDKs assume the format that they requested, so a gateway may omit the content
 * type. Errors are never streamed.
 */
export function isInFrames({ stream }: ResponseOptions, { status, contentType }: ResponseHeadInfo): boolean {
  return contentType.startsWith(EVENT_STREAM_TYPE) || (stream && status < 300);
}
