import { expect, it } from 'vitest';
import {
  BETWEEN_EVENTS,
  eventEnds,
  insertionPoints,
  tailAfter,
} from '../../../sidecar/protocol/event-ends.ts';

/** Generates every stream of this length that consists of CR, LF and one other byte. */
function streamsOf(length: number): string[] {
  return length === 0
    ? ['']
    : streamsOf(length - 1).flatMap((rest) => [...'x\r\n'].map((byte) => byte + rest));
}

/** The reference model: the grammar of the WHATWG standard, applied to the whole stream. */
function modelOf(stream: string): number[] {
  const lines = Array.from(stream.matchAll(/(x*)(?:\r\n|\r|\n)/g));
  return [0, ...lines.filter(([, content]) => content === '').map((line) => line.index + line[0].length)];
}

/** Every way to split a stream into three chunks. Since a result depends only on a chunk and its tail, that suffices. */
function* splitsOf(stream: string): Generator<[first: string, second: string, last: string]> {
  for (let end = 0; end <= stream.length; end++)
    for (let start = 0; start <= end; start++)
      yield [stream.slice(0, start), stream.slice(start, end), stream.slice(end)];
}

it('finds the end of every complete event in a chunk, for every split of every short stream', () => {
  const splits = [0, 1, 2, 3, 4, 5, 6].flatMap(streamsOf).flatMap((stream) => [...splitsOf(stream)]);
  const wrong = splits.filter(([first, second, chunk]) => {
    const stream = first + second + chunk;
    const ends = modelOf(stream)
      .map((end) => end - first.length - second.length)
      .filter((end) => end >= 0);
    const points = stream.endsWith('\r\n\r') ? ends.slice(0, -1) : ends;
    const tail = tailAfter(tailAfter(BETWEEN_EVENTS, first), Buffer.from(second));
    return `${eventEnds(chunk, tail)};${insertionPoints(chunk, tail)}` !== `${ends};${points}`;
  });
  expect(wrong).toEqual([]);
});
