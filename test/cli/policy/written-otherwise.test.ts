import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { withCheckedEdits } from '../../../cli/policy/checked-edits.ts';
import { createPolicyDirectory } from '../../../cli/policy/policy-directory.ts';
import { parsePolicyFiles } from '../../../cli/policy/policy-yaml.ts';
import { spellSetting } from '../../../core/common/spelling.ts';
import type { PolicyLoad } from '../../../core/policy/policy-source.ts';
import { bytes, count, duration, type SettingParser } from '../../../lib/runtime/setting-parsers.ts';
import { readSettings } from '../../../lib/runtime/settings.ts';
import { quantity } from '../../../operator/inject/quantity.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { temporaryFolder } from '../../temporary-folder.ts';

const withAmount = (limit: string, rest = '') =>
  policyOf([`{name: a, unit: Requests, rates: [{limit: ${limit}, window: 1h}]}`], rest);

const check = (text: string) => parsePolicyFiles([{ name: 'a.yaml', text }], 'new');

it.each([
  ['10,000', '10000'],
  ['1,000,000', '1000000'],
  ['1,5M', '1500000'],
])('explains that the comma in %s ends the value inside {...}', (written, fix) => {
  const message = `the comma in ${written} ends the value inside {...}: write ${fix}`;
  expect(check(withAmount(written))).toMatchObject({ problems: [{ where: 'a.yaml:6', message }] });
});

it('parses 10.000 as ten, with a warning', () => {
  expect(check(withAmount('10.000'))).toMatchObject({
    policies: [{ limits: [{ bound: { rates: [{ limit: 10 }] } }] }],
    warnings: [
      'a.yaml:6: 10.000 is parsed as 10, because the dot is a decimal point: if you meant thousands, write 10000',
    ],
  });
});

it.each<[string, string | undefined, SettingParser<unknown>]>([
  ['32MB', '32MiB', bytes()],
  ['1.5 GiB', '1536MiB', bytes()],
  ['1min', '1m', duration()],
  ['1d', '24h', duration()],
  ['2d', undefined, duration()],
  ['10K', '10000', count(1, 1e6)],
  ['256MB', '256Mi', quantity()],
])('for the flag value %s, suggests %s', (text, fix, parser) => {
  const source = { flag: new Map([['--it', text]]), env: new Map(), spell: spellSetting };
  const read = readSettings({ it: { flag: '--it', parser, doc: '' } }, source);
  expect(read.kind === 'invalid' && read.problems[0]?.split('; try ')[1]).toBe(fix);
});

it('a policy edit may keep an existing pattern that never matches, but may not add a new one', async () => {
  const file = join(temporaryFolder(), 'a.yaml');
  writeFileSync(file, withAmount('1', '  restrictedTools: [“old”]\n'));
  const source = withCheckedEdits(createPolicyDirectory(file));
  onTestFinished(() => source.close());
  const loads: PolicyLoad[] = [await source.load()];
  source.watch((load) => loads.push(load));
  for (const [at, tools] of ['rm, “old”', '“old”, “newer”'].entries()) {
    writeFileSync(file, withAmount('2', `  restrictedTools: [${tools}]\n`));
    await until(
      () => loads.length,
      (length) => length === at + 2,
    );
  }
  expect(loads).toMatchObject([
    { kind: 'loaded', warnings: [expect.stringContaining('use "old"')] },
    { kind: 'loaded' },
    { kind: 'broken', problems: [{ value: '"“newer”"' }], documents: [] },
  ]);
});
