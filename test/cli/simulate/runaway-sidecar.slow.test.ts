// Compares the predictions of `simulate --runaway` with how a real sidecar treats such an agent.

import { describe, expect, it } from 'vitest';
import { simulateRunaway } from '../../../cli/simulate/runaway-agent.ts';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { historyOf, POLL } from '../../sidecar/steps/runaways/loops.ts';
import { fileOf, PRICES, policiesOf } from './simulated.ts';
import { chat, playVirtually, readLog } from './virtual-sidecar.ts';

const sum = (numbers: readonly number[]): number => numbers.reduce((a, b) => a + b, 0);

describe('a simulated runaway', () => {
  it.each([
    [
      'a rate and a budget',
      '',
      [
        '{name: r, unit: Requests, rates: [{limit: 1, window: 104s}]}',
        '{name: s, unit: Requests, rates: [{limit: 3, window: 10m}]}',
        '{name: b, unit: USD, budget: {limit: "0.10", period: Total}}',
      ],
    ],
    [
      'a quarantine',
      '  anomaly: {action: Quarantine}\n',
      ['{name: r, unit: Requests, rates: [{limit: 1k, window: 1m}]}'],
    ],
  ])(
    'matches the holds, denials and charges of a real sidecar in its first hour under %s',
    async (_, rest, limits) => {
      const policies = policyOf(limits, rest);
      const runaway = {
        model: 'gpt-4o',
        inputTokens: 2_000,
        outputTokens: 300,
        callMs: 100_000,
        clientTimeoutMs: 20_000,
      };
      const [course] = simulateRunaway(await policiesOf(policies), runaway, PRICES);
      const log = fileOf('');
      const startMs = Date.UTC(2080, 0, 1);
      await playVirtually({ policies, log, startMs, forMs: HOUR_MS }, (sidecar) => {
        const call = (afterMs: number, steps: number): void => {
          const history = historyOf('chat', Array(steps).fill(POLL), 'the '.repeat(1_800));
          const sent = {
            ...chat('runaway', runaway.inputTokens, history),
            outputTokens: runaway.outputTokens,
            durationMs: runaway.callMs,
          };
          sidecar.send(
            afterMs,
            { ...sent, headers: { 'x-stainless-timeout': '20' } },
            ({ status, headers }) => {
              if (status === 200) call(0, steps + 1);
              else call(Number(headers['retry-after-ms'] ?? 300_000), steps);
            },
          );
        };
        call(0, 0);
      });
      const { decisions, ends } = await readLog(log);
      const firstOf = (outcome: string) => {
        const at = decisions.findIndex((line) => line.outcome === outcome);
        const { ts = 0, heldMs = 0 } = decisions[at] ?? {};
        const allowed = decisions.slice(0, at).filter((line) => line.outcome !== 'deny');
        return {
          afterMs: ts - (outcome === 'hold' ? heldMs : 0) - startMs,
          calls: allowed.length,
          costMicros: sum(allowed.map(({ id }) => ends.get(id)?.costMicros ?? 0)),
        };
      };
      const calls = decisions.filter(({ outcome }) => outcome === 'allow' || outcome === 'hold').length;
      expect(course).toMatchObject({ held: firstOf('hold'), denied: firstOf('deny') });
      expect(course?.spent[0]?.calls).toBe(calls);
    },
  );
});
