// `flyball audit` against a real etcd, and without one.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createClock } from '../../../lib/runtime/clock.ts';
import { readDocuments } from '../../../operator/registry/policy-document.ts';
import { Registry } from '../../../operator/registry/registry.ts';
import { auditKey } from '../../../operator/registry/registry-layout.ts';
import { createEtcdStore } from '../../../operator/store/etcd-store.ts';
import type { Store } from '../../../operator/store/store.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { documentOf } from '../../operator/registry/sample-documents.ts';
import { type Etcd, startEtcd } from '../../operator/store/etcd.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { flyball } from '../flyball.ts';

describe('flyball audit', () => {
  let etcd: Etcd;
  let store: Store;
  let folder: Folder;
  beforeAll(async () => {
    folder = createFolder();
    etcd = await startEtcd();
    store = createEtcdStore({ address: { urls: [etcd.url] }, clock: createClock() });
    const registry = new Registry(store, new VirtualClock(1_764_000_000_000));
    const publish = (by: string, documents: readonly string[]) =>
      registry.publish({ documents: readDocuments(documents), by, conditions: [] });
    await publish('alice', [documentOf('a'), documentOf('b')]);
    await publish('bob', [documentOf('a', 20)]);
  });
  afterAll(async () => {
    await store.close();
    await etcd.stop();
    folder.remove();
  });

  const audit = (...words: readonly string[]) => flyball(['audit', ...words]);
  const atEtcd = (verb: string, ...flags: readonly string[]) =>
    audit(verb, '--etcd', etcd.url.origin, ...flags);

  it('lists who changed what', async () => {
    expect(await atEtcd('list')).toEqual({
      code: 0,
      err: '',
      out: [
        'revision  at                        by     what     policy',
        '--------  ------------------------  -----  -------  -------------------------',
        '1         2025-11-24T16:00:00.000Z  alice  added    RateLimitPolicy/default/a',
        '1         2025-11-24T16:00:00.000Z  alice  added    RateLimitPolicy/default/b',
        '2         2025-11-24T16:00:00.000Z  bob    changed  RateLimitPolicy/default/a',
        '2         2025-11-24T16:00:00.000Z  bob    deleted  RateLimitPolicy/default/b',
        '',
      ].join('\n'),
    });
  });

  it('detects tampering, and still verifies an earlier export', async () => {
    folder.write('audit.jsonl', (await atEtcd('list', '--json')).out);
    const sound = await atEtcd('verify');
    expect(sound).toMatchObject({
      code: 0,
      out: expect.stringMatching(/^unbroken: 2 entries; the latest digest is [0-9a-f]{64}\n$/),
    });
    const [entry] = (await store.read(auditKey(1))).entries;
    const value = (entry?.value ?? '').replace('alice', 'mallory');
    await store.write([], [{ kind: 'put', key: auditKey(1), value }]);
    expect(await atEtcd('verify')).toMatchObject({
      code: 1,
      out: 'broken: entry 2 does not link to entry 1: one of them was modified\n',
    });
    expect(await audit('verify', '--from', folder.pathOf('audit.jsonl'))).toEqual(sound);
    expect((await audit('list', '--from', folder.pathOf('audit.jsonl'))).out).toContain('alice');
  });

  it.each([
    [['list'], 2, 'pass --etcd URL, or --from FILE'],
    [['show'], 2, 'use audit list or audit verify'],
    [['verify', '--from', '/none'], 2, 'cannot read /none'],
    [['verify', '--etcd', 'http://127.0.0.1:1'], 125, 'etcd is unavailable'],
    [['verify', '--etcd', 'http://a:1,https://b:1'], 2, 'mixes http and https'],
    [['verify', '--etcd', 'https://a:1', '--etcd-cert', 'cert.pem'], 2, 'must be used together'],
  ])('reports an error for %j', async (words, code, said) => {
    const { err, ...finished } = await audit(...words);
    expect([finished.code, err]).toEqual([code, expect.stringContaining(said)]);
  });
});
