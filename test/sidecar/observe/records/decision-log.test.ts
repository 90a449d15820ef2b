import { beforeEach, describe, expect, it } from 'vitest';
import { createDecisionIds } from '../../../../sidecar/call/decision-id.ts';
import {
  createDecisionLogger,
  type DecisionLoggerOptions,
} from '../../../../sidecar/observe/records/decision-log.ts';
import type { SettlementRecord } from '../../../../sidecar/observe/records/log-line.ts';
import { heapBytes } from '../../../core/heap-bytes.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { CALL, DENIAL, decisionOf, settlementOf, VIOLATION } from './log-samples.ts';

let clock: VirtualClock;

beforeEach(() => {
  clock = new VirtualClock();
});

function createTestDecisionLogger(change: Partial<DecisionLoggerOptions> = {}) {
  const written: string[] = [];
  const dropped: number[] = [];
  const decisionLogger = createDecisionLogger({
    clock,
    write: (lines) => {
      written.push(lines);
      return true;
    },
    capacity: 100,
    flushMs: 50,
    onDropped: (lines) => dropped.push(lines),
    ...change,
  });
  const events = () =>
    written
      .join('')
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line).event);
  return { decisionLogger, written, dropped, events };
}

describe('the decision log', () => {
  it('finds a decision by id, both before and after its settlement', () => {
    const { decisionLogger } = createTestDecisionLogger();
    const ids = createDecisionIds(0, 1);
    const [first, second] = [ids.next(), ids.next()];
    decisionLogger.decide(decisionOf(first));
    decisionLogger.decide(decisionOf(second, { outcome: 'deny', denial: DENIAL }));
    expect(decisionLogger.find(first)).toMatchObject({
      decision: { id: first, outcome: 'allow' },
      settle: undefined,
    });
    decisionLogger.settle(settlementOf(first));
    expect(decisionLogger.find(first)).toMatchObject({
      decision: { id: first },
      settle: { id: first, costMicros: 1_234 },
    });
    expect(decisionLogger.find(second)).toMatchObject({
      decision: { class: 'THROTTLED' },
      settle: undefined,
    });
  });

  it('returns the same lines with and without a log file, matching the file', () => {
    const [logged, silent] = [createTestDecisionLogger(), createTestDecisionLogger({ write: undefined })];
    const ids = createDecisionIds(0, 1);
    const usage = { inputTokens: 1, cacheReadTokens: 2, cacheWriteTokens: 3, outputTokens: 2 ** 50 };
    const endings: Partial<SettlementRecord>[] = [
      { usage, costMicros: 5, durationMs: 6.5 },
      { outcome: 'failed', status: 502, reason: 'UPSTREAM_BROKEN', origin: 'flyball' },
      { outcome: 'failed', status: 504, reason: 'UPSTREAM_TIMEOUT', origin: 'flyball' },
      { estimated: true, costMicros: Number.NaN },
      { cut: true },
    ];
    const made = endings.map((ending) => ({ ...settlementOf(ids.next()), ...ending }));
    for (const { decisionLogger } of [logged, silent]) {
      for (const { id } of made) decisionLogger.decide(decisionOf(id));
      for (const settlement of made) decisionLogger.settle(settlement);
      decisionLogger.flush();
    }
    const lines = logged.written.join('').trimEnd().split('\n').slice(made.length);
    for (const { decisionLogger } of [logged, silent])
      expect(made.map(({ id }) => decisionLogger.find(id)?.settle)).toEqual(
        lines.map((line) => JSON.parse(line)),
      );
  });

  it('returns nothing for an unknown id', () => {
    const { decisionLogger } = createTestDecisionLogger();
    const mine = createDecisionIds(0, 1).next();
    decisionLogger.decide(decisionOf(mine));
    decisionLogger.settle(settlementOf(mine));
    expect(decisionLogger.find(createDecisionIds(0, 2).next())).toBeUndefined();
    expect(decisionLogger.find('')).toBeUndefined();
    expect(decisionLogger.find('not an id')).toBeUndefined();
  });

  it('retains decisions up to its capacity, with settlements in any order', () => {
    const { decisionLogger } = createTestDecisionLogger({ capacity: 10_000 });
    const ids = createDecisionIds(0, 1);
    const made = Array.from({ length: 25_000 }, () => ids.next());
    for (const [at, id] of made.entries()) {
      decisionLogger.decide(decisionOf(id));
      const open = made[at - 7];
      if (at % 2 === 0 && open !== undefined) decisionLogger.settle(settlementOf(open));
    }
    expect(made.filter((id) => decisionLogger.find(id) !== undefined)).toEqual(made.slice(-10_000));
    const settled = made.slice(-10_000).filter((id) => decisionLogger.find(id)?.settle?.id === id);
    expect(settled).toHaveLength(5_000 - 4);
  });

  it('stays within its memory limit with maximum-length lines', () => {
    const { decisionLogger } = createTestDecisionLogger({ capacity: 1_000, write: () => true });
    const ids = createDecisionIds(0, 1);
    const wide = '東'.repeat(200);
    const call = { ...CALL, agent: wide, user: wide, session: wide, tool: wide, model: wide };
    const made = Array.from({ length: 5_000 }, () => ids.next());
    const before = heapBytes();
    for (const id of made)
      decisionLogger.decide(
        decisionOf(id, { call, denial: { ...DENIAL, violations: Array(8).fill(VIOLATION) } }),
      );
    decisionLogger.flush();
    // The lines total about 20 MB.
    expect(heapBytes() - before).toBeLessThan(1_000_000);
    const found = made.filter((id) => decisionLogger.find(id) !== undefined);
    expect(found.length).toBeGreaterThan(200);
    expect(found).toEqual(made.slice(-found.length));
  });

  it('flushes lines in order, in one batch, after the flush interval', () => {
    const { decisionLogger, written, events } = createTestDecisionLogger();
    const id = createDecisionIds(0, 1).next();
    decisionLogger.decide(decisionOf(id));
    decisionLogger.settle(settlementOf(id));
    clock.advance(49);
    expect(written).toHaveLength(0);
    clock.advance(1);
    expect(written).toHaveLength(1);
    expect(events()).toEqual(['decision', 'settle']);
    clock.advance(1_000);
    expect(written).toHaveLength(1);
    expect(clock.timerCount).toBe(0);
  });

  it('flushes early under load, writing each complete line once', () => {
    const { decisionLogger, written, events } = createTestDecisionLogger();
    const ids = createDecisionIds(0, 1);
    for (let n = 0; n < 1_000; n += 1) decisionLogger.decide(decisionOf(ids.next()));
    expect(written.length).toBeGreaterThan(5);
    expect(written.every((lines) => lines.endsWith('\n') && lines.length < 40_000)).toBe(true);
    decisionLogger.flush();
    const batches = written.length;
    decisionLogger.flush();
    expect(written).toHaveLength(batches);
    expect(events()).toHaveLength(1_000);
  });

  it('reports how many lines were dropped', () => {
    const { decisionLogger, dropped } = createTestDecisionLogger({ write: () => false });
    const id = createDecisionIds(0, 1).next();
    decisionLogger.decide(decisionOf(id));
    decisionLogger.settle(settlementOf(id));
    decisionLogger.flush();
    decisionLogger.settle(settlementOf(id));
    decisionLogger.flush();
    expect(dropped).toEqual([2, 1]);
    expect(decisionLogger.find(id)?.settle?.id).toBe(id);
  });

  it('writes lines without buffering once it is closed', () => {
    const { decisionLogger, events } = createTestDecisionLogger();
    const id = createDecisionIds(0, 1).next();
    decisionLogger.decide(decisionOf(id));
    decisionLogger.close();
    expect(events()).toEqual(['decision']);
    decisionLogger.settle(settlementOf(id));
    expect(events()).toEqual(['decision', 'settle']);
    expect(clock.timerCount).toBe(0);
  });
});
