import { setImmediate as nextTurn } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import type { HourSum } from '../../../core/history/hour-sum.ts';
import { type ReportStream, UsageReporter } from '../../../sidecar/control/usage-reporter.ts';
import { sumOf } from '../../operator/history/sample-sums.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';

type Stream = ReportStream & { readonly heard: string[] };

function streamOf(): Stream {
  const heard: string[] = [];
  const send: ReportStream['send'] = ({ message }) =>
    void heard.push(message?.case === 'usage' ? `usage ${message.value.seq}` : String(message?.case));
  return { reportEveryMs: 2_000, isFull: false, heard, send };
}

const clock = useVirtualTime();

let streams: Stream[];
let sums: HourSum[];
let reporter: UsageReporter;
beforeEach(() => {
  [streams, sums] = [[], [sumOf()]];
  reporter = new UsageReporter(() => streams, clock);
  reporter.start({ sums: { drain: () => sums.splice(0) }, activity: () => [] });
  return () => reporter.close();
});

function connect(stream = streamOf()): Stream {
  streams = [stream];
  reporter.connect();
  return stream;
}

describe('the usage reporter', () => {
  it('keeps the totals until it reaches a replica', async () => {
    await advance(60_000);
    expect(sums).toHaveLength(1);
    const stream = connect();
    await idle();
    expect(stream.heard).toEqual(['activity', 'usage 1']);
  });

  it('resends a report after 10 s or on a new stream, and sends the next report only after the first is stored', async () => {
    const first = connect();
    await idle();
    sums.push(sumOf());
    await advance(9_000);
    expect(first.heard).toEqual(['activity', 'usage 1']);
    await advance(4_000);
    expect(first.heard).toEqual(['activity', 'usage 1', 'usage 1']);
    const second = connect();
    await idle();
    reporter.stored({ seq: 1n, reportEveryMs: 2_000 });
    await advance(3_000);
    expect(second.heard).toEqual(['activity', 'usage 1', 'usage 2']);
  });

  it('reports at the interval that its replica requests', async () => {
    const stream = connect();
    await idle();
    reporter.stored({ seq: 1n, reportEveryMs: 30_000 });
    await advance(3_000);
    sums.push(sumOf());
    await advance(18_000);
    expect(stream.heard).not.toContain('usage 2');
    await advance(20_000);
    expect(stream.heard).toContain('usage 2');
  });

  describe('with thousands of sessions', () => {
    beforeEach(() => {
      sums = Array.from({ length: 8_000 }, (_, at) => sumOf({ session: `s${at}` }));
    });

    it('yields to calls while building its report, and sends it once', async () => {
      const stream = connect();
      expect(stream.heard).toEqual(['activity']);
      const second = connect();
      await idle();
      expect([stream.heard, second.heard]).toEqual([['activity'], ['activity', 'usage 1']]);
    });

    it('flushes a partly built report at shutdown', async () => {
      const stream = connect();
      sums.push(sumOf());
      reporter.close();
      await nextTurn();
      expect(stream.heard).toEqual(['activity', 'usage 1', 'usage 2']);
    });
  });

  it('sends what does not fit in one report as soon as that report is stored', async () => {
    sums = Array.from({ length: 1_500 }, (_, at) => sumOf({ user: `u${at}`, reason: 'STOPPED', denied: 1 }));
    const stream = connect();
    await idle();
    reporter.stored({ seq: 1n, reportEveryMs: 2_000 });
    await idle();
    expect(stream.heard).toEqual(['activity', 'usage 1', 'usage 2']);
  });

  it('flushes all unacknowledged reports in order at shutdown', async () => {
    const stream = connect();
    await idle();
    sums.push(sumOf());
    reporter.close();
    await advance(60_000);
    expect(stream.heard).toEqual(['activity', 'usage 1', 'usage 1', 'usage 2']);
  });
});
