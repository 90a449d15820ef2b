// Tests how the reservation of a background response ends. The stored job is tested in test/sidecar/jobs/.

import { setImmediate as nextTurn } from 'node:timers/promises';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';
import { VirtualTime } from '../../../../cli/simulate/virtual-time.ts';
import type { Usage } from '../../../../core/call/usage.ts';
import { RESERVATION_DEADLINE_MS } from '../../../../core/chain/engine.ts';
import { MAX_OPEN_JOBS } from '../../../../core/jobs/job.ts';
import {
  BackgroundJobs,
  type JobCall,
  type JobKey,
} from '../../../../sidecar/front-ends/http/background-jobs.ts';
import type { ForwardedEnd } from '../../../../sidecar/front-ends/http/forwarded-call.ts';
import type { UsageReader } from '../../../../sidecar/protocol/protocol.ts';
import { sampleJob } from '../../../core/jobs/sample-job.ts';

const USAGE: Usage = { inputTokens: 9, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 5 };
const UPSTREAM = { origin: 'http://one', paths: { base: '/v1', root: '', origin: '' } } as const;
const EMPTY = Buffer.alloc(0);

let time: VirtualTime;
let jobs: BackgroundJobs;
/** The number of job completions passed to the store without a live call. */
let endsWithoutCall: number;
let storedState: 'open' | 'closed' | undefined;

function reset(): void {
  time = new VirtualTime(0, () => true);
  endsWithoutCall = 0;
  storedState = 'open';
  jobs = new BackgroundJobs({
    clock: time,
    prices: { of: () => undefined, wallMs: () => 0 },
    settlements: {
      open: () => undefined,
      stateOf: async () => storedState,
      settle: (_key, _toUsage, live) => (live === undefined ? endsWithoutCall++ : live.settle()),
    },
  });
}
beforeEach(reset);

const pass = (ms: number): void => time.runUntil(time.wallMs() + ms);

type JobUpdate = { readonly id: string; readonly isOver: boolean; readonly usage?: Usage };

function readerOf(update: JobUpdate | undefined): UsageReader {
  const job = update && { id: update.id, isOver: update.isOver };
  return { push: (chunk) => chunk, end: () => EMPTY, usage: () => update?.usage, outputBytes: 0, job };
}

/** A call that records how it ends. */
function createCall() {
  const seen = { renewals: 0, ends: [] as (Usage | 'estimate' | undefined)[] };
  const call: JobCall = {
    pricedBy: undefined,
    progressAt: () => undefined,
    renew: () => seen.renewals++,
    settle: ({ reader }) => seen.ends.push(reader?.usage()),
    allowed: {
      ranMs: 0,
      toChargedCall: () => sampleJob('d').calls[0],
      defer: () => seen.ends.push('estimate'),
    },
  };
  return { call, seen };
}

function endOf(update: JobUpdate | undefined, status = 200): ForwardedEnd {
  return { outcome: 'complete', wasSent: true, status, reader: readerOf(update), isBackground: true };
}

function keep(id: string) {
  const { call, seen } = createCall();
  expect(jobs.keep(UPSTREAM, call, endOf({ id, isOver: false }))).toBe(true);
  return seen;
}

/** Simulates a complete response about a job. */
function receive(
  update: JobUpdate | undefined,
  key: JobKey = { upstream: UPSTREAM, id: update?.id ?? '' },
): void {
  const reader = jobs.watch(key, readerOf(update));
  reader.push(EMPTY);
  reader.end();
}

const over = (id: string): JobUpdate => ({ id, isOver: true, usage: USAGE });

describe('the reservation of a background response', () => {
  it.each<[string, JobUpdate | undefined, number]>([
    ['has no job id', undefined, 200],
    ['is already finished', over('r'), 200],
    ['is an error', { id: 'r', isOver: false }, 400],
  ])('is not kept open if the initial response %s', (_what, update, status) => {
    const { call, seen } = createCall();
    expect([jobs.keep(UPSTREAM, call, endOf(update, status)), seen.ends]).toEqual([false, []]);
  });

  it('is settled at the end of the first response that reports usage', () => {
    const { ends } = keep('r');
    receive({ id: 'r', isOver: false });
    jobs.watch({ upstream: UPSTREAM, id: 'r' }, readerOf(over('r'))).push(EMPTY);
    expect(ends).toEqual([]);
    receive(over('r'));
    receive({ ...over('r'), usage: { ...USAGE, outputTokens: 1 } });
    expect(ends).toEqual([USAGE]);
  });

  it.each([
    ['no usage', {}],
    ['impossible usage', { usage: { ...USAGE, outputTokens: 2 ** 53 } }],
  ])('is settled at its estimate if the job finishes with %s', (_what, fields) => {
    const { ends } = keep('r');
    receive({ id: 'r', isOver: true, ...fields });
    expect([ends, endsWithoutCall]).toEqual([['estimate'], 1]);
  });

  it.each<[string, JobKey, JobUpdate | undefined]>([
    ['from another server', { upstream: { ...UPSTREAM, origin: 'http://two' }, id: 'r' }, over('r')],
    ['about another job', { upstream: UPSTREAM, id: 's' }, over('s')],
    ["whose job id differs from the request's", { upstream: UPSTREAM, id: 'r' }, over('s')],
    ['without a job id', { upstream: UPSTREAM, id: 'r' }, undefined],
  ])('is not settled by a response %s', (_which, key, update) => {
    const { ends } = keep('r');
    receive(update, key);
    expect(ends).toEqual([]);
  });

  it('is settled at its estimate shortly before the reservation deadline, and usage reported later is applied to the stored job', () => {
    const { ends } = keep('r');
    pass(RESERVATION_DEADLINE_MS - 60_000);
    expect(ends).toEqual([]);
    pass(59_000);
    receive(over('r'));
    expect([ends, endsWithoutCall]).toEqual([['estimate'], 1]);
  });

  it.each([
    ['closed', ['estimate']],
    ['open', []],
    [undefined, []],
  ] as const)(
    'is released early only if another process has closed the job (stored state: %s)',
    async (state, expected) => {
      const { ends } = keep('r');
      storedState = state;
      pass(10_000);
      await nextTurn();
      expect(ends).toEqual(expected);
    },
  );

  it('is renewed by each poll of the running job, but at most once a second', () => {
    const seen = keep('r');
    for (let minute = 0; minute < 60; minute += 1) {
      pass(60_000);
      for (let poll = 0; poll < 5; poll += 1) receive({ id: 'r', isOver: false });
    }
    expect(seen).toEqual({ ends: [], renewals: 61 });
  });

  it('is settled at its estimate when too many reservations are open, starting with the least recently renewed', () => {
    const calls = Array.from({ length: MAX_OPEN_JOBS }, (_, index) => keep(`r${index}`));
    pass(1_000);
    receive({ id: 'r0', isOver: false });
    keep('last');
    expect(calls.flatMap(({ ends }, index) => (ends.length > 0 ? [index] : []))).toEqual([1]);
  });

  it('ends exactly once for any order of events', async () => {
    const id = fc.constantFrom('r', 's');
    const step = fc.oneof(id, fc.record({ id, isOver: fc.boolean() }), fc.nat(RESERVATION_DEADLINE_MS));
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        reset();
        const calls = [keep('r')];
        for (const each of steps)
          if (typeof each === 'string') calls.push(keep(each));
          else if (typeof each === 'number') pass(each);
          else receive({ ...each, usage: USAGE });
        jobs.close();
        expect(calls.map(({ ends }) => ends.length)).toEqual(calls.map(() => 1));
      }),
    );
  });
});
