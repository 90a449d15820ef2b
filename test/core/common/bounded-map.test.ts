import { expect, it } from 'vitest';
import { BoundedMap } from '../../../core/common/bounded-map.ts';

it('a new key beyond the bound evicts the oldest, even if that was just read and set again', () => {
  const map = new BoundedMap<number>(2).set('a', 1).set('b', 2).set('a', 3);
  expect([map.get('a'), map.size]).toEqual([3, 2]);
  expect([...map.set('c', 4).keys()]).toEqual(['b', 'c']);
});

it('a key that is set as the newest evicts no other if it is present, and is evicted last', () => {
  const map = new BoundedMap<number>(2).set('a', 1).set('b', 2);
  map.setNewest('b', 3);
  expect([...map.keys()]).toEqual(['a', 'b']);
  map.setNewest('a', 4);
  map.setNewest('c', 5);
  expect(Object.fromEntries(map)).toEqual({ a: 4, c: 5 });
});
