import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { flyball } from '../flyball.ts';

const directory = mkdtempSync(join(tmpdir(), 'flyball-prices-'));
afterAll(() => rmSync(directory, { recursive: true }));

function fileOf(name: string, text: string): string {
  const file = join(directory, name);
  writeFileSync(file, text);
  return file;
}

const MINE = { 'my-model': { inputPerMTok: '1.50', outputPerMTok: '3' }, 'gpt-5': 'my-model' };

describe('flyball prices', () => {
  it('prints the built-in table with its date', async () => {
    const { code, out } = await flyball(['prices']);
    expect(code).toBe(0);
    expect(out).toMatch(
      /^Current prices in USD per million tokens, from the price list of \d{4}-\d{2}-\d{2}\n/,
    );
    expect(out).toMatch(/^claude-sonnet-4-5 +3\.00 +0\.30 +3\.75 +6\.00 +15\.00$/m);
  });

  it("merges a price file that extends the built-in table, preferring the file's prices", async () => {
    const text = JSON.stringify({ extends: 'built-in', date: '2026-12-01', models: MINE });
    // An editor on Windows writes a byte order mark.
    const { out } = await flyball(['prices', '--prices', fileOf('more.json', `\uFEFF${text}`)]);
    expect(out).toMatch(/^my-model +1\.50 /m);
    expect(out.match(/^gpt-5 .*$/gm)).toEqual([expect.stringMatching(/^gpt-5 +1\.50 /)]);
    expect(out).toMatch(/^claude-sonnet-4-5 /m);
  });

  it('prints JSON that is a valid price file with the same prices', async () => {
    const { out } = await flyball(['prices', '--json']);
    const again = await flyball(['prices', '--json', '--prices', fileOf('copy.json', out)]);
    expect(JSON.parse(again.out)).toEqual(JSON.parse(out));
  });

  it("shows an unknown model's fallback in JSON and escapes control characters", async () => {
    const model = 'claude-sonnet-99-\u009b\u202e';
    const { out } = await flyball(['prices', model, '--json']);
    expect(out).toMatch(/^[\n -~]+$/);
    expect(JSON.parse(out)).toMatchObject({
      model,
      countsAs: expect.stringContaining('sonnet'),
      price: { inputPerMTok: expect.stringMatching(/^\d\.\d+$/) },
    });
  });

  it('preserves every price in a file that version 0.2 accepted', async () => {
    const file = join(import.meta.dirname, 'released-prices.json');
    const { models } = JSON.parse((await flyball(['prices', '--json', '--prices', file])).out);
    const parse = (text: string) => JSON.parse(text, (_key, value) => Number(value) || value);
    const { 'house-alias': alias, ...written } = parse(readFileSync(file, 'utf8')).models;
    expect(parse(JSON.stringify(models))).toMatchObject({ ...written, 'house-alias': written[alias] });
  });

  it('prints only the prices in a file that does not extend the built-in table', async () => {
    const file = fileOf('all.json', JSON.stringify({ date: '2026-12-01', models: MINE }));
    const { out } = await flyball(['prices', '--prices', file]);
    expect(out.trimEnd().split('\n')).toHaveLength(6);
  });

  it("shows a model's price modifiers and the source of an unknown model's price", async () => {
    const { code, out } = await flyball(['prices', 'gpt-99-sol']);
    expect(code).toBe(0);
    expect(out).toMatch(
      /^not in the price table: priced as gpt-[\d.]+-sol, the newest model in its family\. This is a guess\.\n/,
    );
    expect(out).toMatch(/^input of calls with more than 272000 +\d/m);
    expect(out).toMatch(/^a web search +0\.01$/m);
    expect(out).toMatch(/^a file search +0\.0025$/m);
  });

  it.each([
    [['glm-4.6'], /depends on the provider.*PROVIDER\/MODEL.*zai/],
    [['qwen-plus'], /such as "alibaba\/qwen-plus"/],
    [['vercel/acme/foo'], /vercel reports the cost of each call/],
    [['vercel/acme/foo', '--unpriced-models', 'deny'], /dollar limits deny calls to it/],
  ])('explains why %j has no price', async (words, cause) => {
    const { code, err } = await flyball(['prices', ...words]);
    expect([code, err]).toEqual([1, expect.stringMatching(cause)]);
  });

  it('exits with 1 and an error for an unpriced model or an invalid price file', async () => {
    const unknown = await flyball(['prices', 'gpt-99-sol', '--unpriced-models', 'deny']);
    expect([unknown.code, unknown.err]).toEqual([1, expect.stringContaining('add it with --prices')]);
    const file = fileOf(
      'bad.json',
      JSON.stringify({ date: '2026-12-01', models: { m: { inputPerMTok: 1 } } }),
    );
    const bad = await flyball(['prices', '--prices', file]);
    expect([bad.code, bad.err]).toEqual([
      1,
      expect.stringContaining('models["m"].inputPerMTok: must be a price in USD'),
    ]);
  });
});
