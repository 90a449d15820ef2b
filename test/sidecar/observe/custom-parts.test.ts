import { expect, it, onTestFinished } from 'vitest';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { call } from '../control/controlled.ts';
import { policyOf, startGoverned } from '../governed.ts';

useVirtualTime();

it('arbitrary tags add no metric series and their values are not exposed', async () => {
  const limit = '{name: jobs, per: ["tag:job"], unit: Requests, budget: {limit: 1, period: Total}}';
  const governed = await startGoverned({ policies: policyOf([limit]) });
  onTestFinished(() => governed.close());
  const seriesAfter = async (from: number, to: number) => {
    for (let at = 2 * from; at < 2 * to; at++)
      await call(governed, { 'flyball-tag-job': `canary-${at >> 1}` });
    return (await governed.metrics()).match(/^flyball_\S+/gm) ?? [];
  };
  const [few, many] = [await seriesAfter(0, 2), await seriesAfter(2, 100)];
  const ofLimit = (series: readonly string[]) => series.filter((each) => each.includes('jobs'));
  expect(ofLimit(few)).not.toEqual([]);
  expect(ofLimit(many)).toEqual(ofLimit(few));
  expect(many.join()).not.toContain('canary');
});
