import { expect, it, onTestFinished } from 'vitest';
import { readLiveStatus, readRunStatus } from '../../../../cli/run/output/run-status.ts';
import { policyOf, startGoverned } from '../../../sidecar/governed.ts';

it('a running status omits a budget that looks unused, because other runs may have used it', async () => {
  const policies = policyOf(['{name: day, unit: USD, budget: {limit: "5", period: Day}}']);
  const governed = await startGoverned({ policies });
  onTestFinished(() => governed.close());
  expect(readRunStatus(governed.sidecar, 0)?.text).toBe('flyball: $5.00 of $5.00 left today');
  expect(readLiveStatus(governed.sidecar, 0)).toBeUndefined();
});
