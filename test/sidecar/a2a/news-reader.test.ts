// Tests extracting task updates from messages that are too long to be searched in place.

import { describe, expect, it } from 'vitest';
import { type A2aUpdate, UpdateReader } from '../../../sidecar/a2a/response.ts';
import { MAX_RESULT_BYTES } from '../../../sidecar/transport/buffered-response.ts';

const PIECE_BYTES = 10_000;

const taskOf = (id: string, textBytes: number): string =>
  JSON.stringify({ task: { id, status: { state: 'working' }, metadata: { text: 'a'.repeat(textBytes) } } });

function idsIn(contentType: string, body: string): string[] {
  const seen: A2aUpdate[] = [];
  const head = { status: 200, reason: '', fields: ['content-type', contentType] };
  const reader = new UpdateReader(head, (news) => seen.push(news));
  const bytes = Buffer.from(body);
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) reader.push(bytes.subarray(at, at + PIECE_BYTES));
  reader.end(Buffer.alloc(0));
  return seen.flatMap((news) => (news.kind === 'task' ? news.id : []));
}

describe('a long A2A message', () => {
  it('is parsed from a stream event unless it exceeds the size limit', () => {
    const tasks = [taskOf('a', 1), taskOf('b', 200_000), taskOf('c', MAX_RESULT_BYTES), taskOf('d', 200_000)];
    const stream = tasks.map((task) => `data: ${task}`).join('\n\n');
    expect(idsIn('text/event-stream', stream)).toEqual(['a', 'b', 'd']);
  });

  it('is parsed from a non-streamed body unless it exceeds the size limit', () => {
    expect(idsIn('application/json', taskOf('a', 200_000))).toEqual(['a']);
    expect(idsIn('application/json', taskOf('a', MAX_RESULT_BYTES))).toEqual([]);
  });
});
