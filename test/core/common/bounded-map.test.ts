import { expect, it } from 'vitest';
import { BoundedMap } from '../../../core/common/bounded-map.ts';

it('adding a key beyond the bound evicts the oldest key, even if it was just read or overwritten', () => {
  const map = new BoundedMap<number>(2).set('a', 1).set('b', 2).set('a', 3);
  expect([map.get('a'), map.size]).toEqual([3, 2]);
  expect([...map.set('c', 4).keys()]).toEqual(['b', 'c']);
});

it('setNewest on an existing key evicts nothing and makes it the last key to be evicted', () => {
  const map = new BoundedMap<number>(2).set('a', 1).set('b', 2);
  map.setNewest('b', 3);
  expect([...map.keys()]).toEqual(['a', 'b']);
  map.setNewest('a', 4);
  map.setNewest('c', 5);
  expect(Object.fromEntries(map)).toEqual({ a: 4, c: 5 });
});

it('getOrInsert and getOrInsertComputed keep an existing value, and respect the bound', () => {
  const map = new BoundedMap<number>(2).set('a', 1);
  expect([map.getOrInsert('a', 9), map.getOrInsert('b', 2), map.getOrInsert('c', 3)]).toEqual([1, 2, 3]);
  expect([map.getOrInsertComputed('b', () => 9), map.getOrInsertComputed('d', () => 4)]).toEqual([2, 4]);
  expect(Object.fromEntries(map)).toEqual({ c: 3, d: 4 });
});

const weighted = () => new BoundedMap<number>(10, (value) => value).set('a', 3).set('b', 3).set('c', 3);

it.each([
  ['a value that fits exactly evicts nothing', 'd', 1, { a: 3, b: 3, c: 3, d: 1 }],
  ['a heavy value evicts as many of the oldest keys as it needs', 'd', 7, { c: 3, d: 7 }],
  ['the oldest key evicts others when its value grows', 'a', 5, { a: 5, c: 3 }],
  ['a value above the bound leaves the map empty', 'd', 11, {}],
])('%s', (_, key, value, kept) => {
  const map = weighted().set(key, value);
  expect(Object.fromEntries(map)).toEqual(kept);
  expect(map.weight).toBe([...map.values()].reduce((sum, each) => sum + each, 0));
});

it('deleting a key frees its weight once', () => {
  const map = weighted();
  expect([map.delete('a'), map.delete('a'), map.weight]).toEqual([true, false, 6]);
});
