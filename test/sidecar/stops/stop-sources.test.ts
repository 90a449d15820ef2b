import { expect, it } from 'vitest';
import { createClock } from '../../../runtime/clock.ts';
import { StopSources } from '../../../sidecar/stops/stop-sources.ts';
import { actOf } from '../../core/stop/acts.ts';
import { SILENT } from '../../silent-log.ts';

it('people are told of each change of a stop once, also of two in one second', () => {
  const told: string[] = [];
  const sources = new StopSources({ applyStops: () => undefined }, createClock(), {
    workload: { tenant: 'a', agent: 'coder', agents: undefined, user: undefined, pod: 'p' },
    log: SILENT,
    stopChanged: ({ reason }, isLifted) => told.push(isLifted ? 'lifted' : reason),
  });
  for (const reason of ['first', 'first', 'second']) sources.setActs('machine', [actOf({}, { reason })]);
  sources.setActs('machine', []);
  expect(told).toEqual(['first', 'second', 'lifted']);
});
