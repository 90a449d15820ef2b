import { expect, it, onTestFinished } from 'vitest';
import type { SidecarSettings } from '../../../../sidecar/settings/settings.ts';
import { folderOf } from '../../../temporary-folder.ts';
import { policyOf, startGoverned } from '../../governed.ts';

async function digestWith(settings: Partial<SidecarSettings>): Promise<string> {
  const policies = policyOf(['{name: usd, unit: USD, budget: {limit: "1", period: Total}}']);
  const governed = await startGoverned({ policies, settings });
  onTestFinished(() => governed.close());
  return governed.sidecar.priceIdentity.digest;
}

function tableOf(name: string, outputPerMTok: string, date = '2026-01-31'): { prices: string } {
  const table = { extends: 'built-in', date, models: { [name]: { inputPerMTok: '1', outputPerMTok } } };
  return { prices: folderOf({ 'prices.json': JSON.stringify(table) }).pathOf('prices.json') };
}

it('every setting that changes a price changes the digest of the prices', async () => {
  const tables = [tableOf('own', '1'), tableOf('own', '2'), tableOf('own*', '1'), tableOf('own*', '2')];
  const digests = await Promise.all([{}, { unpricedModels: 'family' } as const, ...tables].map(digestWith));
  expect(new Set(digests).size).toBe(digests.length);
});

it('the path and the date of a price table do not change the digest', async () => {
  expect(await digestWith(tableOf('own', '1', '2026-02-01'))).toBe(await digestWith(tableOf('own', '1')));
});
