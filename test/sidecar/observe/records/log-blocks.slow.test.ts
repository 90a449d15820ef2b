// Decision logs that were rotated, or processed by a shell or a JSON tool.

import { gzipSync, zstdCompressSync } from 'node:zlib';
import { afterAll, describe, expect, it } from 'vitest';
import { createDecisionIds } from '../../../../sidecar/call/decision-id.ts';
import { LogFormat } from '../../../../sidecar/observe/records/log-format.ts';
import { mergeLogFiles } from '../../../../sidecar/observe/records/log-merge.ts';
import { flyball } from '../../../cli/flyball.ts';
import { createFolder } from '../../../folder.ts';
import { SAVED_FORMS } from '../../../saved-forms.ts';
import { policyOf } from '../../governed.ts';
import { decisionOf, settlementOf } from './log-samples.ts';

const folder = createFolder();
afterAll(() => folder.remove());

const format = new LogFormat();
const ids = createDecisionIds(0, 1);
/** Enough records to span several blocks. User names may contain characters that end a JSON string or object. */
const RECORDS = Array.from({ length: 600 }, () => ids.next())
  .flatMap((id) => [format.decision(decisionOf(id)), format.settlement(settlementOf(id))])
  .map((line, i) => ({ ...JSON.parse(line), ts: 1_800_000_000_000 + 100 * i, user: 'ü "}\\' }));

const linesOf = (write: (record: object) => string, records = RECORDS): string =>
  records.map((record) => `${write(record)}\n`).join('');
const LOG = linesOf(JSON.stringify);

let written = 0;
function fileOf(content: string | Buffer): string {
  folder.write(`${++written}`, content);
  return folder.pathOf(`${written}`);
}

async function read(...contents: readonly (string | Buffer)[]): Promise<string[]> {
  const batches = await Array.fromAsync(mergeLogFiles(contents.map(fileOf), 0));
  return batches.flat().map((line) => JSON.stringify(line));
}

const CLEAN = await read(LOG);

describe('a decision log', () => {
  it.each<readonly [string, (log: string) => string | Buffer]>([
    ...SAVED_FORMS,
    ['gzip', gzipSync],
    ['zstd', zstdCompressSync],
    [
      'two concatenated gzip parts',
      (log) => Buffer.concat([gzipSync(log.slice(0, 99)), gzipSync(log.slice(99))]),
    ],
    ['UTF-16 in gzip', (log) => gzipSync(Buffer.from(`\ufeff${log}`, 'utf16le'))],
    ["JSON with Python's spacing", (log) => log.replaceAll('":', '": ').replaceAll(',"', ', "')],
    ['the output of jq .', () => linesOf((record) => JSON.stringify(record, null, 2))],
    ['the output of jq -s', () => JSON.stringify(RECORDS, null, 2)],
    ['the output of jq -sc', () => JSON.stringify(RECORDS)],
    ['Docker log records', () => linesOf((record) => JSON.stringify({ log: `${JSON.stringify(record)}\n` }))],
    ['log collector records', () => linesOf((record) => JSON.stringify({ host: 'a', message: record }))],
  ])('yields the same lines when saved as %s', async (_form, rewrite) => {
    expect(CLEAN).toHaveLength(RECORDS.length);
    expect(await read(rewrite(LOG))).toEqual(CLEAN);
  });

  it('is deduplicated when its files overlap', async () => {
    const parts = [RECORDS.slice(500), RECORDS.slice(0, 700)].map((part) => linesOf(JSON.stringify, part));
    expect(await read(...parts)).toEqual(CLEAN);
  });

  it.each([
    [gzipSync(LOG).subarray(0, 500), /compressed with gzip, but is corrupt or truncated/],
    [Buffer.from('fd377a585a00', 'hex'), /compressed with xz: decompress it/],
  ])('is not silently skipped if it cannot be decompressed', async (content, message) => {
    await expect(read(LOG, content)).rejects.toThrow(message);
  });
});

it('flyball suggest warns about lines that another tool has corrupted', async () => {
  const inSeconds = linesOf(
    JSON.stringify,
    RECORDS.map((record) => ({ ...record, ts: record.ts / 1_000 })),
  );
  expect((await flyball(['suggest', fileOf(inSeconds)])).err).toContain('ts must be in milliseconds');
  const renamed = fileOf(LOG.replaceAll('"decision"', '"DECISION"'));
  expect((await flyball(['suggest', renamed])).err).toContain('skipped 600 lines');
});

describe('reading a rotated log', () => {
  const whole = fileOf(LOG);
  // The first decision is in the old part, and its settlement in the new one.
  const old = fileOf(gzipSync(linesOf(JSON.stringify, RECORDS.slice(0, 1))));
  const parts = [fileOf(linesOf(JSON.stringify, RECORDS.slice(1))), old];
  const policy = fileOf(policyOf(['{name: calls, unit: Requests, rates: [{limit: 10, window: 1m}]}']));

  it.each([
    ['explain', [RECORDS[0].id, '--from']],
    ['suggest', []],
    ['simulate', [policy, '--from']],
  ])('gives the same result as the unrotated log in flyball %s', async (command, words) => {
    const expected = await flyball([command, ...words, whole]);
    expect(expected.code).toBe(0);
    expect(await flyball([command, ...words, ...parts])).toEqual(expected);
  });

  it('accepts - for standard input', async () => {
    const { out } = await flyball(['explain', RECORDS[0].id, '--from', '-'], { input: LOG });
    expect(out).toContain('ended ok');
  });
});
