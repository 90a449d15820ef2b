import { expect, it } from 'vitest';
import { policyOf } from '../../../sidecar/governed.ts';
import { startRun } from '../prompts/shell-run.ts';

const budgetOf = (limit: string) =>
  policyOf([`{name: day, unit: USD, budget: {limit: ${limit}, period: Day}}`]);

it('an invalid edit of a policy is shown over a full-screen agent at once, and so is undoing it', async () => {
  const { window, folder } = await startRun('--policies p.yaml', { policy: budgetOf('"5"') });
  folder.write('p.yaml', budgetOf('$1'));
  await window.waitFor(/^flyball: the changed policies are invalid.*budget\.limit/s);
  folder.write('p.yaml', budgetOf('"5"'));
  expect(await window.waitFor(/^flyball: the policies are valid again/)).not.toContain('budget.limit');
});
