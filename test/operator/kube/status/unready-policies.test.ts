import { expect, it } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createInstruments } from '../../../../lib/runtime/instruments.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import { OPERATOR_METRICS } from '../../../../operator/kube/metrics.ts';
import { observeUnreadyPolicies } from '../../../../operator/kube/status/unready-policies.ts';

it('an unenforced policy has a metric series with its reason, unless it is new or in Shadow mode', async () => {
  const policy = (name: string, ready: string, reason: string) => {
    const conditions = [
      { type: 'Enforced', status: 'False', reason },
      { type: 'Ready', status: ready, reason },
    ];
    return { namespace: 'team', name, status: { conditions } };
  };
  const telemetry = createTelemetry(createClock());
  const resources = [
    policy('bare', 'False', 'PodsNotInjected'),
    policy('trial', 'True', 'Shadow'),
    { namespace: 'team', name: 'new', status: {} },
  ];
  observeUnreadyPolicies(createInstruments(OPERATOR_METRICS, telemetry), { resources });
  expect((await telemetry.scrape()).match(/^flyball_operator_unready.*/gm)).toEqual([
    'flyball_operator_unready_policies{policy="team/bare",reason="PodsNotInjected"} 1',
  ]);
});
