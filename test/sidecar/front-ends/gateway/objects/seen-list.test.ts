import { expect, it } from 'vitest';
import { BoundedMap } from '../../../../../core/common/bounded-map.ts';
import {
  SeenList,
  type SeenObject,
} from '../../../../../sidecar/front-ends/gateway/objects/lists/seen-list.ts';

it('a name that is used again for a new object does not lead back to the start of the list', () => {
  const seen = SeenList.of(new BoundedMap<SeenObject>(100), 'gemini /files', new URLSearchParams());
  const file = (id: string, seconds: number) => ({ id, created_at: seconds });
  const [first, own, last] = [file('first', 8), file('own', 7), file('last', 6)];
  const ownerOf = ({ id }: { id?: unknown }) => (id === 'own' ? 'ann' : 'ben');
  seen?.add([first, own, last, file('reused', 5), file('oldest', 4)], undefined, ownerOf);
  seen?.add([file('reused', 9), first], ['pageToken', 'after-first'], ownerOf);
  expect(seen).toBeDefined();
  expect(seen?.shortcutAfter(last, 'ann')).toBeUndefined();
});
