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

it.each([
  ['ann\u200b', String.raw`'ann'"$(printf '\342\200\213')"`],
  ['ann\u00a0', String.raw`'ann'"$(printf '\302\240')"`],
  ['ann\ud800', "'ann\ufffd'"],
  ['@ann', String.raw`"$(printf '\100')"'ann'`],
  ['a@here', String.raw`'a'"$(printf '\100')"'here'`],
  ['[a](b)', String.raw`'[a'"$(printf '\135')"'(b)'`],
  ['ann@example.com', 'ann@example.com'],
])('a command names the user %j with nothing that a notice would remove or break up', (user, word) => {
  expect(toKeyFlags({ user })).toBe(` --user ${word}`);
});
