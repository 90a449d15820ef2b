import { expect, it } from 'vitest';
import { Governor } from '../../../../sidecar/call/governor.ts';
import { type LimitsView, toLimitsView } from '../../../../sidecar/observe/views/limits-view.ts';
import { costOf, createCall, createRule } from '../../../core/sample-rules.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { WORKLOAD } from '../../defaults.ts';

it("a key without its own bucket shows the overflow bucket's remaining amount", () => {
  const governor = new Governor({ maxBuckets: 100, maxKeysPerAgent: 3, maxChains: 10 }, new VirtualClock());
  const shape = { capacity: 20_000, limit: 20_000, windowMs: 744 * 3_600_000 };
  governor.apply({ revision: 1, rules: [createRule({ per: ['session', 'model'], shape })], tools: [] });
  for (let n = 0; n < 5; n++) {
    const call = createCall({ agent: WORKLOAD.agent, session: `s-${n}`, model: 'm' });
    const request = {
      call,
      cost: costOf({ Requests: 1 }),
      metering: 'complete',
      hold: { maxHoldMs: 0 },
    } as const;
    governor.decide({ ...request, callerHash: () => n }, () => undefined);
  }
  const shown = (session: string): LimitsView['limits'] => {
    const query = { agent: undefined, verifiedUser: undefined, user: undefined, session };
    return toLimitsView(governor.views, WORKLOAD, query, new Set(['m'])).limits;
  };
  expect(shown('s-4')).toMatchObject([{ key: { session: 's-4', model: '(overflow)' }, remaining: 19_998 }]);
  expect(shown('s-1').map(({ remaining }) => remaining)).toEqual([19_999, 19_998]);
  governor.close();
});
