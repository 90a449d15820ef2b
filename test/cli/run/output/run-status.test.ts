import { expect, it, onTestFinished } from 'vitest';
import { readLiveStatus, readRunStatus } from '../../../../cli/run/output/run-status.ts';
import { sumUsage, type UsageRow } from '../../../../sidecar/observe/records/usage-totals.ts';
import { policyOf, startGoverned } from '../../../sidecar/governed.ts';

it('a running status omits a budget that looks unused, because other runs may have used it', async () => {
  const policies = policyOf(['{name: day, unit: USD, budget: {limit: "5", period: Day}}']);
  const governed = await startGoverned({ policies });
  onTestFinished(() => governed.close());
  expect(readRunStatus(governed.sidecar, 0)?.text).toBe('flyball: $5.00 of $5.00 left today');
  expect(readLiveStatus(governed.sidecar, 0)).toBeUndefined();
});

it('a fraction of a cent is not spelled out', () => {
  const row = { ...sumUsage([]), upstream: 'anthropic', spendMicros: 6_963 } as UsageRow;
  const status = readRunStatus({ usage: () => [row], plans: () => [], limitStatuses: () => [] }, 0);
  expect(status?.text).toBe('flyball: this run cost <$0.01');
});
