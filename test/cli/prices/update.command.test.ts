import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { toPriceUpdate } from '../../../lib/prices/price-update.ts';
import { savedPricesFile } from '../../../sidecar/protocol/meter/saved-prices.ts';
import { createFolder } from '../../folder.ts';
import { dollarsAt, startPriceServer } from '../../price-server.ts';
import { miniAt } from '../../prices.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { flyball } from '../flyball.ts';

const POLICIES = policyOf(['{name: calls, unit: Requests, rates: [{limit: 9999, window: 1m}]}']);
const OWN = {
  extends: 'built-in',
  date: '2026-12-24',
  models: { 'gpt-5-mini': { inputPerMTok: '7', outputPerMTok: '7' } },
};

/** A user with a state folder of their own. */
function startUser() {
  const folder = createFolder({
    'two.json': miniAt(2),
    'cut.json': miniAt(1).slice(0, -9),
    'own.json': JSON.stringify(OWN),
  });
  onTestFinished(folder.remove);
  const state = folder.pathOf('flyball');
  return {
    pathOf: folder.pathOf,
    saved: savedPricesFile(state),
    prices: (...words: string[]) => flyball(['prices', ...words], { env: { XDG_STATE_HOME: folder.path } }),
    startSidecar: async (options: Partial<GovernedOptions> = {}) => {
      const parts = { userFolder: state };
      const governed = await startGoverned({ policies: POLICIES, parts, ...options });
      onTestFinished(governed.close);
      return governed;
    },
  };
}

const WAIT = { timeout: 50_000, interval: 200 };

describe('flyball prices update', () => {
  it('updates prices in running sidecars until the saved file is removed, without overriding custom prices', async () => {
    const { prices, pathOf, saved, startSidecar } = startUser();
    const logged: string[] = [];
    const [plain, own] = [
      await startSidecar({ log: { ...SILENT, info: (message: string) => void logged.push(message) } }),
      await startSidecar({ settings: { prices: pathOf('own.json') } }),
    ];
    const { code, out } = await prices('update', pathOf('two.json'));
    expect([code, out]).toEqual([0, expect.stringContaining('  openai/gpt-5-mini: $0.25 / $2 -> $2 / $2\n')]);
    await expect.poll(() => dollarsAt(plain), WAIT).toBe(2);
    expect(await dollarsAt(own)).toBe(7);
    expect(JSON.parse((await prices('gpt-5-mini', '--json')).out).price.inputPerMTok).toBe('2.00');
    rmSync(saved);
    await expect.poll(() => dollarsAt(plain), WAIT).toBeLessThan(2);
    expect(logged.filter((message) => message === 'list prices changed')).toHaveLength(2);
  });

  it('accepts a URL, and changes nothing if the file is corrupt', async () => {
    const { prices, pathOf, saved } = startUser();
    const { out } = await prices('update', (await startPriceServer(miniAt(2))).url.href, '--json');
    expect(JSON.parse(out).changes).toContainEqual(
      expect.objectContaining({ model: 'openai/gpt-5-mini', kind: 'changed' }),
    );
    const before = readFileSync(saved, 'utf8');
    expect(before).not.toContain('secret');
    const { code, err } = await prices('update', pathOf('cut.json'));
    expect([code, err]).toEqual([1, expect.stringContaining('truncated JSON. Nothing was changed')]);
    expect(readFileSync(saved, 'utf8')).toBe(before);
  });
});

describe('saved prices', () => {
  it('are ignored with a warning if they were edited', async () => {
    const { saved, startSidecar } = startUser();
    const warned: string[] = [];
    const log = { ...SILENT, warn: (message: string) => void warned.push(message) };
    const sidecar = await startSidecar({
      log,
      settings: { pricesUrl: (await startPriceServer(miniAt(2))).url },
    });
    await expect.poll(() => existsSync(saved), WAIT).toBe(true);
    writeFileSync(saved, readFileSync(saved, 'utf8').replaceAll('"input_mtok":2,', '"input_mtok":0,'));
    await expect.poll(() => warned.join(), WAIT).toContain('failed to load saved prices');
    expect(await dollarsAt(sidecar)).toBe(2);
  });

  it('are ignored if older than the built-in prices, even when they were fetched recently', async () => {
    const { prices, pathOf, saved } = startUser();
    await prices('update', pathOf('two.json'));
    const [openai] = JSON.parse(miniAt(2));
    const origin = { takenMs: Date.now(), changedMs: Date.parse('2026-01-01'), source: 'two.json', etag: '' };
    writeFileSync(saved, toPriceUpdate([{ ...openai, fallback_model_providers: [] }], origin).text);
    expect(JSON.parse((await prices('gpt-5-mini', '--json')).out).price.inputPerMTok).toBe('0.25');
  });
});
