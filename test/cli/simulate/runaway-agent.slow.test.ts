// The reports about a simulated runaway agent.

import { describe, expect, it } from 'vitest';
import { simulateRunaway } from '../../../cli/simulate/runaway-agent.ts';
import { toRunawayReport } from '../../../cli/simulate/runaway-report.ts';
import { toText } from '../../../cli/terminal/report.ts';
import { expectGolden } from '../../golden-file.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { PRICES, policiesOf } from './simulated.ts';

/** A dollar a call, and six calls an hour. */
const ONE_DOLLAR = {
  model: 'gpt-4o',
  inputTokens: 396_000,
  outputTokens: 1_000,
  callMs: 600_000,
  clientTimeoutMs: 600_000,
};

async function reportOf(limit: string, rest = '') {
  const policies = await policiesOf(policyOf([limit], rest));
  return toRunawayReport({
    policies,
    runaway: ONE_DOLLAR,
    callMicros: 1e6,
    courses: simulateRunaway(policies, ONE_DOLLAR, PRICES),
  });
}

const budget = (fields: string, more = ''): string => `{name: b, unit: USD, budget: {${fields}}${more}}`;

describe('a runaway agent', () => {
  it.each([
    [
      '{name: t, unit: ToolCalls, rates: [{limit: 1, window: 1h}]}',
      'is never slowed or stopped: it costs $4,320.00 in 30 days',
    ],
    [
      budget('limit: "1", period: Total', `, match: {when: 'call.keys["label:team"] == "sales"'}`),
      'is never slowed or stopped: it costs $4,320.00 in 30 days',
    ],
    [
      '{name: r, unit: Requests, rates: [{limit: 1, window: 630s}]}',
      'is slowed but never stopped: it costs $4,115.00 in 30 days',
    ],
    [
      budget('limit: "10.50", period: Day, timeZone: Asia/Tokyo'),
      'is sometimes denied but never stopped permanently: it costs $300.00 in 30 days',
    ],
    [
      budget('limit: "10.50", period: Week'),
      'is sometimes denied but never stopped permanently: it costs $50.00 in 30 days',
    ],
    [
      budget('limit: "10.50", period: Total', ', mode: Shadow'),
      'is stopped permanently after 1 h 40 min, having spent $10.00',
    ],
    [
      budget('limit: "4000.50", period: Month'),
      'is stopped after 27.8 days, having spent $4,000.00, and can continue after 31 days',
    ],
    [
      budget('limit: "10.50", period: Quarter'),
      'is stopped after 1 h 40 min, having spent $10.00, and can continue after 91 days',
    ],
    [
      budget('limit: "8640.00", period: Year'),
      'costs $4,320.00 in 30 days, and at that rate is stopped after about 60 days by `test/b`',
    ],
    [budget('limit: "90000.00", period: Year'), 'is never slowed or stopped: it costs $4,320.00 in 30 days'],
    [budget('limit: "0.00", period: Day'), 'is stopped permanently at its first call, having spent $0.00'],
  ])('under the limit %s: %s', async (limit, verdict) => {
    expect((await reportOf(limit)).headline).toBe(`A runaway agent ${verdict}`);
  });

  it('is simulated with and without a loop that `anomaly` detects, and the more expensive case is reported', async () => {
    const limit = budget(
      'limit: "200.00", period: Day',
      ', cheaperModels: [{fromSpentPercent: 50, replace: gpt-4o, with: gpt-4o-mini}]',
    );
    expectGolden(
      import.meta.url,
      'runaway.txt',
      toText(await reportOf(limit, '  anomaly: {action: Quarantine}\n')),
    );
  });
});
