import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { MINUTE_MS } from '../../../../core/common/time-units.ts';
import type { SavedShares } from '../../../../core/lease/sidecar/share-holder.ts';
import { SavedShareFile } from '../../../../sidecar/control/state/saved-shares.ts';
import { createRate } from '../../../core/lease/figures.ts';
import { allowedOf } from '../../../core/lease/meter.ts';
import { SharedWorld } from '../../../core/lease/shared-world.ts';
import { createFolder, type Folder } from '../../../folder.ts';

const ALLOWANCE = { allowance: 0.25, validityMs: 10_000, isLightlyUsed: true };
const UNITS = { bucket: ['rule', 'claimed', '', 'ann'], level: 7, spent: 0, periodEndMs: 1 };
const SHARE = { ...ALLOWANCE, ...UNITS };
const KEPT: SavedShares = { equalAllowances: [{ ...ALLOWANCE, rule: 'rule', spent: 3 }], shares: [SHARE] };

const FILE_ALLOWANCE = { part: 0.25, goodMs: 10_000, isCalm: true };
const FILE_SHARE = { ...FILE_ALLOWANCE, ...UNITS };
const RECORD = { equalParts: [{ ...FILE_ALLOWANCE, rule: 'rule', spent: 3 }], shares: [FILE_SHARE] };

let folder: Folder;
let said: unknown[];
beforeEach(() => {
  folder = createFolder();
  said = [];
});
afterEach(() => folder.remove());

function open(): SavedShareFile {
  const say = (...line: unknown[]): void => void said.push(line);
  return new SavedShareFile(folder.path, { debug: say, info: say, warn: say, error: say });
}

it('loads the last saved state of each shard at startup', () => {
  const parts = open();
  const less = { ...KEPT, shares: [{ ...SHARE, level: 2 }] };
  parts.write(1, KEPT);
  parts.write(2, KEPT);
  parts.write(1, less);
  expect(Object.fromEntries(open().read())).toEqual({ 1: less, 2: KEPT });
  expect(said).toEqual([]);
});

it('writes the field names that released versions read', () => {
  open().write(1, KEPT);
  const file = JSON.parse(readFileSync(`${folder.path}/control-parts.json`, 'utf8'));
  expect(file).toEqual({ format: 2, shards: [[1, RECORD]] });
});

it('a sidecar uses a fallback allowance that was saved in file format 1', () => {
  const rule = createRate(600, MINUTE_MS, { per: ['user'] });
  folder.write(
    'control-parts.json',
    `{"format":1,"shards":[[5,[["[\\"${rule.id}\\",\\"claimed\\",\\"\\",\\"ann\\"]",0.4]]]]}`,
  );
  const world = new SharedWorld({ seed: 1, rule, sidecars: 0 });
  world.killOwner();
  world.start(0, open().read().get(5));
  world.run(12_100);
  for (let i = 0; i < 100; i++) world.call(0, { user: 'ann' });
  expect(allowedOf(world.calls)).toHaveLength(40);
});

it.each(['', '{"format":2,"shards":[[1,ann', '{"format":3,"shards":[]}', '{"format":2,"shards":[[1,{}]]}'])(
  "ignores an invalid file, and logs a warning that omits the file's content: %j",
  (text) => {
    folder.write('control-parts.json', text);
    expect(open().read().size).toBe(0);
    expect(said).toEqual([
      [expect.stringContaining('ignoring them'), { file: `${folder.path}/control-parts.json` }],
    ]);
  },
);

it.each([{ part: 2 }, { level: -1 }, { level: 0.5 }, { goodMs: null }, { bucket: [1] }])(
  'ignores an invalid share: %j',
  (wrong) => {
    const shards = [[1, { ...RECORD, shares: [FILE_SHARE, { ...FILE_SHARE, ...wrong }] }]];
    folder.write('control-parts.json', JSON.stringify({ format: 2, shards }));
    expect(open().read().get(1)).toEqual(KEPT);
  },
);
