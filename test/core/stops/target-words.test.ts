import { expect, it } from 'vitest';
import { toKeyFlags } from '../../../core/budgets/budget-search.ts';
import { targetAsFlags } from '../../../core/stops/target-words.ts';

it.each([
  ['ann', '--user ann'],
  ['$(id) `id`', "--user '$(id) `id`'"],
  ['--everything', '--user=--everything'],
  ['--a b', "--user='--a b'"],
])('the name %s stays the value of its flag in a pasted command', (user, flags) => {
  expect([targetAsFlags({ user }), toKeyFlags({ user })]).toEqual([flags, ` ${flags}`]);
});
