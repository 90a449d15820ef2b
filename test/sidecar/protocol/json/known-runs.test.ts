import { describe, expect, it, vi } from 'vitest';
import { hashString } from '../../../../core/common/hash-string.ts';
import { runToCompletion } from '../../../../lib/runtime/slices.ts';
import { turns } from '../../../../sidecar/protocol/anthropic/messages/endpoint.ts';
import { parseInSteps } from '../../../../sidecar/protocol/anthropic/messages/request.ts';
import { runsOf, scanOf } from '../../../../sidecar/protocol/json/json-outline.ts';
import { KnownRuns, type RunFinder } from '../../../../sidecar/protocol/json/known-runs.ts';
import { readTurnInSteps } from '../../../../sidecar/protocol/turns/turn-reader.ts';

const ITEM_BYTES = 5_000;

const said = (seed: number | string) => ({ role: 'user', content: ''.padEnd(ITEM_BYTES, `${seed} words `) });
const history = (length: number, name = '') => Array.from({ length }, (_, at) => said(name + at));

function read(known: KnownRuns, request: object | Buffer, scope = 'a') {
  const body = Buffer.isBuffer(request) ? request : Buffer.from(JSON.stringify(request));
  const scan = runToCompletion(scanOf(body, () => known.within(scope), 0));
  const foundBytes = runsOf(body).reduce((sum, { run }) => sum + run.bytes, 0);
  const newItems = Math.round((body.length - foundBytes) / ITEM_BYTES);
  return { foundBytes, newItems, runs: runsOf(body).length, parsed: runToCompletion(parseInSteps(scan)) };
}

function grown(length: number): KnownRuns {
  const known = new KnownRuns();
  for (let at = 1; at <= length; at += 1) read(known, { messages: history(at) });
  return known;
}

describe('cached byte ranges', () => {
  it('cover all earlier history items in a few ranges, even if the fields after the history shift position', () => {
    const known = new KnownRuns();
    const turns = history(60).map((_, at) =>
      read(known, { messages: history(at + 8), system: history(2, 's') }),
    );
    expect(new Set(turns.slice(1).map(({ newItems }) => newItems))).toEqual(new Set([1]));
    expect(Math.max(...turns.map(({ runs }) => runs))).toBeLessThanOrEqual(8);
  });

  it('allow runaway detection to parse only the new turn', () => {
    const known = new KnownRuns();
    const messages = history(21).map((each, at) => (at % 2 === 0 ? each : { ...each, role: 'assistant' }));
    const parsedItems = [17, 19, 21].map((length) => {
      const body = Buffer.from(JSON.stringify({ messages: messages.slice(0, length) }));
      const scan = runToCompletion(scanOf(body, () => known.within('a')));
      const parsed = runToCompletion(parseInSteps(scan));
      const piecesOf = vi.fn(turns.piecesOf);
      runToCompletion(
        readTurnInSteps(
          scan,
          { ...turns, piecesOf },
          (parsed.kind === 'parsed' && parsed.facts.itemBounds) || [],
        ),
      );
      return piecesOf.mock.calls.length;
    });
    expect(parsedItems).toEqual([5, 2, 2]);
  });

  it('still match when cache markers move', () => {
    const known = new KnownRuns();
    const turns = history(40).map((_, at) => {
      const marked = (each: object, place: number) =>
        place === at + 7 ? { cache_control: {}, ...each } : each;
      return read(known, { messages: history(at + 8).map(marked) }).newItems;
    });
    expect(new Set(turns.slice(1))).toEqual(new Set([2]));
  });

  it.each([
    ['an id', (at: number) => ({ id: `call_${1_000 + at}`, ...said('same') })],
    ['a word of each line', (at: number) => said(`${1_000 + at}`.padEnd(121, ' the same'))],
  ])('do not evict each other when items differ only in %s', (_, toItem) => {
    const known = new KnownRuns();
    const items = Array.from({ length: 30 }, (_, at) => toItem(at));
    const turns = items.map((_, at) => read(known, { messages: items.slice(0, at + 1) }).newItems);
    expect(new Set(turns)).toEqual(new Set([1]));
  });

  it('cover most of a history after its middle is edited or its start is compacted', () => {
    expect(read(grown(40), { messages: history(40).with(20, said('edited')) }).newItems).toBe(1);
    expect(read(grown(40), { messages: [said('summary'), ...history(40).slice(20)] }).newItems).toBe(1);
  });

  it('are isolated per scope', () => {
    const known = grown(10);
    expect(read(known, { messages: history(10) }, 'b').foundBytes).toBe(0);
    expect(read(known, { messages: history(10) }, 'a').newItems).toBe(0);
  });

  it('are neither matched nor evicted by another scope with the same hash', () => {
    const [mine, other] = ['costarring', 'liquid'];
    expect(hashString(other)).toBe(hashString(mine));
    const known = new KnownRuns();
    const body = Buffer.from(JSON.stringify({ system: ''.padEnd(40_000, 'words ') }));
    read(known, body, mine);
    expect(known.within(other).find({ bytes: body, start: 10, depth: 1 })).toBeUndefined();
    expect(read(known, body, mine).foundBytes).toBe(40_002);
  });

  it('do not match bytes that differ in any single bit', () => {
    const body = Buffer.from(JSON.stringify({ system: ''.padEnd(40_000, 'words ') }));
    const known = new KnownRuns();
    for (let at = 11; at < body.length - 2; at += 397) {
      read(known, body);
      expect(read(known, body).foundBytes).toBe(40_002);
      const changed = Buffer.from(body);
      changed.writeUInt8(body.readUInt8(at) ^ 1, at);
      expect(read(known, changed).foundBytes).toBe(0);
    }
  });

  it('respect the limits on depth and value count', () => {
    const known = new KnownRuns();
    const deep = `{"a":${'['.repeat(62)}"${'x'.repeat(40_000)}"${']'.repeat(62)}}`;
    expect(read(known, Buffer.from(`{"system":${deep}}`)).parsed.kind).toBe('parsed');
    expect(read(known, Buffer.from(`{"system":[${deep}]}`)).parsed).toEqual({
      kind: 'invalid',
      problem: 'the body must not nest deeper than 64 levels',
    });
    const many = { content: Array.from({ length: 100_000 }, () => 0) };
    expect(read(known, { messages: [many, many] }).parsed.kind).toBe('parsed');
    const { foundBytes, parsed } = read(known, { messages: [many, many, many] });
    expect(foundBytes).toBeGreaterThan(0);
    expect(parsed).toEqual({ kind: 'invalid', problem: 'the body must not contain more than 250000 values' });
  });

  it('evict the least recently used conversation', () => {
    const known = new KnownRuns(undefined, 100);
    for (const name of 'abacadaeafag') read(known, { messages: history(10, name) });
    expect(read(known, { messages: history(10, 'a') }).newItems).toBe(0);
    expect(read(known, { messages: history(10, 'b') }).foundBytes).toBe(0);
  });

  it('cap the number of indexed items in proportion to the request size', () => {
    const body = Buffer.from(JSON.stringify({ messages: Array.from({ length: 12_000 }, () => '') }));
    const scan = runToCompletion(scanOf(body, () => new KnownRuns().within(''), 0));
    expect(scan.outline?.items?.size).toBe(Math.ceil(body.length / 128));
  });

  it("are not verified repeatedly when they exceed the request's item limit", () => {
    const known = new KnownRuns();
    const messages = Array.from({ length: 4_000 }, () => 'abcde');
    read(known, { messages, padding: 'x'.repeat(600_000) });
    const body = Buffer.from(JSON.stringify({ messages }));
    const finder = known.within('a');
    let provedBytes = 0;
    const find: RunFinder['find'] = (place) => {
      const run = finder.find(place);
      provedBytes += run?.bytes ?? 0;
      return run;
    };
    runToCompletion(scanOf(body, () => ({ ...finder, find }), 0));
    expect(provedBytes).toBeGreaterThan(0);
    expect(provedBytes).toBeLessThanOrEqual(body.length);
  });

  it('are not looked up for a small request', () => {
    const scan = runToCompletion(
      scanOf(Buffer.from(JSON.stringify({ messages: history(12) })), () => expect.unreachable()),
    );
    expect(scan.outline).toBeUndefined();
  });
});
