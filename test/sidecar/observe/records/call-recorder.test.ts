import { setImmediate as turn } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { createChain } from '../../../../core/chain/chain.ts';
import { NORMAL } from '../../../../core/policy/priority.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import type { SettledCall } from '../../../../sidecar/call/call-observer.ts';
import { createMetrics } from '../../../../sidecar/call/metrics.ts';
import { CallHistory } from '../../../../sidecar/observe/records/call-history.ts';
import { CallRecorder } from '../../../../sidecar/observe/records/call-recorder.ts';
import { UsageTotals } from '../../../../sidecar/observe/records/usage-totals.ts';
import { CALL } from './log-samples.ts';

const SETTLED: Omit<SettledCall, 'id'> = {
  call: CALL,
  chain: createChain([], []),
  outcome: 'complete',
  status: 200,
  failure: undefined,
  usage: undefined,
  spendMicros: undefined,
  estimated: false,
  estimateError: undefined,
  durationMs: 1,
};
const DECIDED = {
  call: CALL,
  revision: 1,
  denial: undefined,
  charged: undefined,
  shadow: undefined,
  decidingMs: 0,
};

/** A recorder and its output, with each line reduced to an event and a call. */
function record(): { recorder: CallRecorder; lines: string[] } {
  const clock = createClock();
  const lines: string[] = [];
  const recorder = new CallRecorder({
    decisionLogger: {
      decide: ({ id, outcome }) => lines.push(`${outcome} ${id}`),
      settle: ({ id }) => lines.push(`settle ${id}`),
      find: () => undefined,
      flush: () => undefined,
      close: () => undefined,
    },
    metrics: createMetrics(createTelemetry(clock)),
    totals: new UsageTotals(),
    history: new CallHistory('default'),
    clock,
    warnings: () => [],
    warned: () => undefined,
    limited: () => undefined,
    priorities: () => NORMAL,
    tightest: () => undefined,
  });
  return { recorder, lines };
}

describe('call events', () => {
  it('are recorded in order at the end of the event loop turn', async () => {
    const { recorder, lines } = record();
    recorder.decided({ id: 'a', waited: { heldMs: 0, askedMs: 0 }, ...DECIDED });
    recorder.abandoned({ id: 'b', waited: { heldMs: 2, askedMs: 0 }, call: CALL, revision: 1 });
    recorder.settled({ id: 'a', ...SETTLED });
    expect(lines).toEqual([]);
    await turn();
    expect(lines).toEqual(['allow a', 'aborted b', 'settle a']);
    recorder.decided({ id: 'c', waited: { heldMs: 3, askedMs: 0 }, ...DECIDED });
    await turn();
    expect(lines.slice(3)).toEqual(['hold c']);
  });

  it('are flushed early when read, and recorded only once', async () => {
    const { recorder, lines } = record();
    recorder.decided({ id: 'a', waited: { heldMs: 0, askedMs: 0 }, ...DECIDED });
    recorder.flush();
    expect(lines).toEqual(['allow a']);
    recorder.settled({ id: 'a', ...SETTLED });
    await turn();
    expect(lines).toEqual(['allow a', 'settle a']);
  });
});
