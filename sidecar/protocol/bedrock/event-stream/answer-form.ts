// Tells an event stream from a plain answer.

import type { AnswerHead, Asked } from '../../protocol.ts';
import { EVENT_STREAM_TYPE } from './frame.ts';

/** SDKs expect what they asked for, so a gateway may leave the content type out. Errors are always plain. */
export function isInFrames({ stream }: Asked, { status, contentType }: AnswerHead): boolean {
  return contentType.startsWith(EVENT_STREAM_TYPE) || (stream && status < 300);
}
