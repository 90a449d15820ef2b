import { chmodSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import {
  findLocalSidecars,
  findRunAddress,
  publishRunAddress,
  registerThisProcess,
} from '../../../cli/machine/registry.ts';
import { createFolder } from '../../folder.ts';

const ADDRESS = 'http://127.0.0.1:1/@coder';

it("finds a run's address even if another user has created a folder with the same name, and ignores folders that others can access", () => {
  const { pathOf, remove } = createFolder({});
  onTestFinished(remove);
  const [temp, taken] = [pathOf('.'), pathOf(`flyball-runs-${process.getuid?.()}-taken`)];
  mkdirSync(taken);
  chmodSync(taken, 0o777);
  symlinkSync(taken, `${taken}-link`);
  publishRunAddress(ADDRESS, temp)?.();
  expect(findRunAddress(process.pid, temp)).toBeUndefined();
  publishRunAddress(ADDRESS, temp);
  expect(findRunAddress(process.pid, temp)).toBe(ADDRESS);
  expect([readdirSync(taken).length, readdirSync(temp).length]).toEqual([0, 3]);
  for (const name of readdirSync(temp)) chmodSync(pathOf(name), 0o777);
  expect(findRunAddress(process.pid, temp)).toBeUndefined();
});

function createState() {
  const { path, pathOf, remove } = createFolder({});
  onTestFinished(remove);
  return { env: { XDG_STATE_HOME: path }, pathOf };
}

const SERVE = { name: 'flyball serve', storage: 'memory', outerPids: [] } as const;

it('ignores an entry whose pid now belongs to another process', () => {
  const { env, pathOf } = createState();
  registerThisProcess(env, 1, SERVE, true);
  expect(findLocalSidecars(env)).toHaveLength(1);
  writeFileSync(pathOf(`flyball/running/${process.pid}-1.json`), '{"started":"earlier"}');
  expect(findLocalSidecars(env)).toEqual([]);
});

it('reads an entry without a start time', () => {
  const { env, pathOf } = createState();
  mkdirSync(pathOf('flyball/running'), { recursive: true });
  writeFileSync(pathOf(`flyball/running/${process.pid}-1`), 'flyball serve');
  writeFileSync(pathOf(`flyball/running/${process.pid}-1.books`), 'own');
  expect(findLocalSidecars(env)).toMatchObject([{ ...SERVE, name: `flyball serve (pid ${process.pid})` }]);
});

it('registers a process whose state folder is unusable', () => {
  const { env, pathOf } = createState();
  writeFileSync(pathOf('flyball'), '');
  const unregister = registerThisProcess(env, 1, SERVE, true);
  expect(findLocalSidecars(env)).toHaveLength(1);
  unregister();
  expect(findLocalSidecars(env)).toEqual([]);
});
