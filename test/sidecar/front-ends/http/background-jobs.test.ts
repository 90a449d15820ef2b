import fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import type { Usage } from '../../../../core/call/usage.ts';
import { RESERVATION_DEADLINE_MS } from '../../../../core/chain/engine.ts';
import {
  BackgroundJobs,
  type JobKey,
  type KeptCall,
  MAX_JOBS,
} from '../../../../sidecar/front-ends/http/background-jobs.ts';
import type { ForwardedEnd } from '../../../../sidecar/front-ends/http/forwarded-call.ts';
import type { UsageReader } from '../../../../sidecar/protocol/protocol.ts';
import { createFakeClock } from '../../../lib/runtime/fake-clock.ts';

const USAGE: Usage = { inputTokens: 9, cacheReadTokens: 0, cacheWriteTokens: 0, outputTokens: 5 };
const OWNER = { upstream: 'openai', agent: 'a' };
const EMPTY = Buffer.alloc(0);

const clock = createFakeClock();
let jobs = new BackgroundJobs(clock);
afterEach(() => {
  jobs.close();
  jobs = new BackgroundJobs(clock);
});

type JobUpdate = { readonly id: string; readonly isOver: boolean; readonly usage?: Usage };

/** A reader that has read this. */
function readerOf(update: JobUpdate | undefined): UsageReader {
  return {
    push: (chunk) => chunk,
    end: () => EMPTY,
    usage: () => update?.usage,
    outputBytes: 0,
    job: update && { id: update.id, isOver: update.isOver },
  };
}

/** A call that counts what becomes of it: the usage it was settled with; undefined = as reserved. */
type CountedCall = KeptCall & { renewals: number; readonly settled: (Usage | undefined)[] };

function createCall(): CountedCall {
  const call: CountedCall = {
    renewals: 0,
    settled: [],
    renew: () => {
      call.renewals += 1;
    },
    settle: ({ reader }) => {
      call.settled.push(reader?.usage());
    },
  };
  return call;
}

function endOf(update: JobUpdate | undefined, status = 200): ForwardedEnd {
  return { outcome: 'complete', wasSent: true, status, reader: readerOf(update), isBackground: true };
}

function keep(id: string, owner = OWNER): CountedCall {
  const call = createCall();
  expect(jobs.keep(owner, call, endOf({ id, isOver: false }))).toBe(true);
  return call;
}

/** An answer about a job passes through, to its end. */
function receive(key: JobKey, update: JobUpdate | undefined): void {
  const reader = jobs.watch(key, readerOf(update));
  reader.push(EMPTY);
  reader.end();
}

const over = (id: string): JobUpdate => ({ id, isOver: true, usage: USAGE });

describe('a call in the background', () => {
  it.each<[string, JobUpdate | undefined, number]>([
    ['names no call', undefined, 200],
    ['is over already', over('r'), 200],
    ['is an error', { id: 'r', isOver: false }, 400],
  ])('is left to its exchange when its answer %s', (_what, update, status) => {
    const call = createCall();
    expect(jobs.keep(OWNER, call, endOf(update, status))).toBe(false);
    expect([jobs.size, call.settled]).toEqual([0, []]);
  });

  it('is settled with the usage of the first answer that says it is over', () => {
    const call = keep('r');
    receive({ ...OWNER, id: 'r' }, { id: 'r', isOver: false });
    expect([jobs.isOpen({ ...OWNER, id: 'r' }), call.settled]).toEqual([true, []]);
    receive({ ...OWNER, id: 'r' }, over('r'));
    receive({ ...OWNER, id: 'r' }, { ...over('r'), usage: { ...USAGE, outputTokens: 1 } });
    expect([jobs.isOpen({ ...OWNER, id: 'r' }), call.settled]).toEqual([false, [USAGE]]);
  });

  it('is settled as reserved by an answer that says it is over without usage', () => {
    const call = keep('r');
    receive({ ...OWNER, id: 'r' }, { id: 'r', isOver: true });
    expect(call.settled).toEqual([undefined]);
  });

  it('is not settled before the end of the answer', () => {
    const call = keep('r');
    jobs.watch({ ...OWNER, id: 'r' }, readerOf(over('r'))).push(EMPTY);
    expect(call.settled).toEqual([]);
  });

  it.each<[string, JobKey, JobUpdate | undefined]>([
    ['to another agent', { ...OWNER, agent: 'b', id: 'r' }, over('r')],
    ['of another upstream', { ...OWNER, upstream: 'other', id: 'r' }, over('r')],
    ['about another call', { ...OWNER, id: 's' }, over('s')],
    ['that names another call than was asked for', { ...OWNER, id: 'r' }, over('s')],
    ['that names none', { ...OWNER, id: 'r' }, undefined],
    ['of a name that runs over its end', { upstream: 'openai\na', agent: 'r', id: '' }, over('')],
  ])('is not settled by an answer %s', (_whose, key, update) => {
    const call = keep('r');
    receive(key, update);
    expect([jobs.size, call.settled]).toEqual([1, []]);
  });

  it('without news for as long as a reservation lives is settled as reserved, and later usage changes nothing', () => {
    const call = keep('r');
    clock.advance(RESERVATION_DEADLINE_MS - 1);
    jobs.sweep();
    expect(call.settled).toEqual([]);
    clock.advance(1);
    receive({ ...OWNER, id: 'r' }, over('r'));
    expect(call.settled).toEqual([undefined]);
  });

  it('is renewed by every update that it still runs, but at most once a second', () => {
    const call = keep('r');
    for (let minute = 0; minute < 60; minute += 1) {
      clock.advance(60_000);
      for (let poll = 0; poll < 5; poll += 1) receive({ ...OWNER, id: 'r' }, { id: 'r', isOver: false });
    }
    expect([call.settled, call.renewals]).toEqual([[], 61]);
    receive({ ...OWNER, id: 'r' }, over('r'));
    expect(call.settled).toEqual([USAGE]);
  });

  it('is settled as reserved when another one of its name comes', () => {
    const [first, second] = [keep('r'), keep('r')];
    expect([first.settled, second.settled]).toEqual([[undefined], []]);
    receive({ ...OWNER, id: 'r' }, over('r'));
    expect([first.settled, second.settled]).toEqual([[undefined], [USAGE]]);
  });

  it('is settled as reserved when there are too many, the one without news for longest first', () => {
    const calls = Array.from({ length: MAX_JOBS }, (_, index) => keep(`r${index}`));
    clock.advance(1_000);
    receive({ ...OWNER, id: 'r0' }, { id: 'r0', isOver: false });
    keep('last');
    expect(jobs.size).toBe(MAX_JOBS);
    expect(calls.flatMap(({ settled }, index) => (settled.length > 0 ? [index] : []))).toEqual([1]);
  });

  it('is settled as reserved at the end', () => {
    const calls = [keep('r'), keep('s')];
    jobs.close();
    expect(calls.map(({ settled }) => settled)).toEqual([[undefined], [undefined]]);
  });

  it('is settled exactly once, whatever comes in whatever order', () => {
    fc.assert(
      fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
        const reference = new ReferenceJobs();
        for (const each of steps) take(each, reference);
        expect(jobs.size).toBe(reference.open.size);
        for (const { call } of reference.open.values()) expect(call.settled).toEqual([]);
        for (const [call, usage] of reference.ended) expect(call.settled).toEqual([usage]);
        jobs.close();
        for (const { call } of reference.open.values()) expect(call.settled).toEqual([undefined]);
      }),
    );
  });
});

const id = fc.constantFrom('r', 's');
const agent = fc.constantFrom('a', 'b');
const step = fc.oneof(
  fc.record({ kind: fc.constant('keep' as const), id, agent }),
  fc.record({ kind: fc.constant('hear' as const), id, agent, isOver: fc.boolean(), named: id }),
  fc.record({ kind: fc.constant('advance' as const), ms: fc.nat(RESERVATION_DEADLINE_MS) }),
);
type Step = typeof step extends fc.Arbitrary<infer Value> ? Value : never;

/** The reference model: which jobs wait for an update, and since when. */
class ReferenceJobs {
  readonly open = new Map<string, { call: CountedCall; sinceMs: number }>();
  readonly ended = new Map<CountedCall, Usage | undefined>();

  end(name: string, usage?: Usage): void {
    const job = this.open.get(name);
    if (job !== undefined) this.ended.set(job.call, usage);
    this.open.delete(name);
  }

  keep(name: string, call: CountedCall): void {
    this.end(name);
    this.open.set(name, { call, sinceMs: clock.nowMs() });
  }

  receive(name: string, isOver: boolean): void {
    const job = this.open.get(name);
    if (job === undefined) return;
    if (isOver) this.end(name, USAGE);
    else if (clock.nowMs() - job.sinceMs >= 1_000) job.sinceMs = clock.nowMs();
  }

  expire(): void {
    for (const [name, { sinceMs }] of this.open)
      if (clock.nowMs() - sinceMs >= RESERVATION_DEADLINE_MS) this.end(name);
  }
}

/** One step of both. */
function take(each: Step, reference: ReferenceJobs): void {
  if (each.kind === 'advance') {
    clock.advance(each.ms);
    jobs.sweep();
    reference.expire();
    return;
  }
  const owner = { upstream: 'openai', agent: each.agent };
  const name = `${each.agent}/${each.id}`;
  if (each.kind === 'keep') {
    reference.keep(name, keep(each.id, owner));
    return;
  }
  receive({ ...owner, id: each.id }, { id: each.named, isOver: each.isOver, usage: USAGE });
  if (each.named === each.id) reference.receive(name, each.isOver);
}
