// Tests the registry on every store implementation.

import { createHash } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { readAuditLog, verifyAuditLog } from '../../../operator/registry/audit-log.ts';
import { MAX_DOCUMENT_BYTES, readDocuments } from '../../../operator/registry/policy-document.ts';
import { type ChangeSet, Registry, type RegistryState } from '../../../operator/registry/registry.ts';
import {
  AUDIT_PREFIX,
  auditKey,
  DOCUMENTS_PREFIX,
  HEAD_KEY,
  REGISTRY_PREFIX,
  readEntry,
} from '../../../operator/registry/registry-layout.ts';
import type { Store, StoreChange } from '../../../operator/store/store.ts';
import { VirtualClock } from '../../time/virtual-clock.ts';
import { createEtcdWorld, createMemoryWorld, type StoreWorld } from '../store/store-worlds.ts';
import { WatchLog } from '../store/watch-log.ts';
import { documentOf } from './sample-documents.ts';

const clock = new VirtualClock();

const by = (documents: readonly string[], name = 'alice'): ChangeSet => ({
  documents: readDocuments(documents),
  by: name,
  conditions: [],
});

describe.each([
  ['in memory', createMemoryWorld],
  ['on etcd', createEtcdWorld],
])('a registry %s', (_, createWorld) => {
  let world: StoreWorld;
  let store: Store;
  let lineages = 0;
  beforeAll(async () => {
    world = await createWorld();
    store = world.connect();
  });
  afterAll(async () => {
    await store.close();
    await world.close();
  });
  beforeEach(async () => {
    await restore([]);
  });

  const open = (on: Store = store): Registry => new Registry(on, clock, () => `lineage-${++lineages}`);

  const followed = (registry: Registry): WatchLog<RegistryState> => {
    const states = new WatchLog<RegistryState>();
    onTestFinished(registry.watch(states.record));
    return states;
  };
  const policiesOf = (state: RegistryState | undefined) =>
    state?.kind === 'current' ? state.policies : undefined;

  const snapshot = async (): Promise<StoreChange[]> =>
    (await store.read(REGISTRY_PREFIX)).entries.map(({ key, value }) => ({ kind: 'put', key, value }));

  /** Restores the keys, as an administrator would from a backup. */
  const restore = async (entries: readonly StoreChange[]): Promise<void> => {
    const kept = new Set(entries.map(({ key }) => key));
    const gone = (await snapshot()).filter(({ key }) => !kept.has(key));
    const changes = [...gone.map(({ key }): StoreChange => ({ kind: 'delete', key })), ...entries];
    for (let i = 0; i < changes.length; i += 100) await store.write([], changes.slice(i, i + 100));
  };

  it('activates a set of policies, with revision and digest, and notifies every watcher', async () => {
    const [registry, states] = [open(), followed(open())];
    await states.reached((state) => state.kind === 'empty');
    const [a, b] = [documentOf('a'), documentOf('b')];
    expect(await registry.publish(by([b, a]))).toEqual({ kind: 'published', revision: 1 });
    await states.reached((state) => state.kind === 'current');
    expect(policiesOf(states.all.at(-1))).toEqual({
      lineage: `lineage-${lineages}`,
      revision: 1,
      digest: createHash('sha256').update(`${a}\n${b}\n`).digest('hex'),
      documents: [a, b],
    });
    expect(await registry.publish(by([]))).toEqual({ kind: 'published', revision: 2 });
    await states.reached((state) => policiesOf(state)?.revision === 2);
    expect(policiesOf(states.all.at(-1))?.documents).toEqual([]);
  });

  it('records who changed what, and writes nothing when nothing changes', async () => {
    const registry = open();
    await registry.publish(by([documentOf('a'), documentOf('b')]));
    clock.advance(60_000);
    const before = await snapshot();
    const spaced = JSON.stringify(JSON.parse(documentOf('b')), undefined, 2);
    expect(await registry.publish(by([spaced, documentOf('a')]))).toEqual({ kind: 'unchanged', revision: 1 });
    expect(await snapshot()).toEqual(before);
    await registry.publish(by([documentOf('b', 20), documentOf('c')], 'bob'));
    const entries = (await store.read(AUDIT_PREFIX)).entries.map(({ value }) => readEntry(value));
    const digest = expect.stringMatching(/^[0-9a-f]{64}$/);
    expect(entries).toMatchObject([
      { revision: 1, by: 'alice', previous: '', changes: [{ to: digest }, { to: digest }] },
      {
        revision: 2,
        by: 'bob',
        at: new Date(clock.wallMs()).toISOString(),
        previous: digest,
        changes: [
          { policy: 'RateLimitPolicy/default/b', from: digest, to: digest },
          { policy: 'RateLimitPolicy/default/c', to: digest },
          { policy: 'RateLimitPolicy/default/a', from: digest },
        ],
      },
    ]);
    expect(verifyAuditLog(await readAuditLog(store))).toMatchObject({ kind: 'unbroken', entries: 2 });
  });

  it('accepts only one of several concurrent publishers, and none that has lost its claim', async () => {
    // Make all replicas read before any writes. One that read after the winner's write would correctly publish the next
    // revision.
    const allHaveRead = Promise.withResolvers<void>();
    let writers = 0;
    const racing: Store = {
      ...store,
      write: async (conditions, changes) => {
        if (++writers === 8) allHaveRead.resolve();
        await allHaveRead.promise;
        return store.write(conditions, changes);
      },
    };
    const registries = Array.from({ length: 8 }, () => open(racing));
    const results = await Promise.all(
      registries.map((registry, i) => registry.publish(by([documentOf('a', i + 1)]))),
    );
    expect(results.map(({ kind }) => kind).sort()).toEqual([...Array(7).fill('conflict'), 'published']);
    const before = await snapshot();
    const conditions = [{ kind: 'unchanged', key: '/test/claim', modRevision: 1 }] as const;
    expect(await open().publish({ ...by([documentOf('b')]), conditions })).toEqual({ kind: 'conflict' });
    expect(await snapshot()).toEqual(before);
  });

  it('atomically activates a set that takes many writes', async () => {
    const [registry, states] = [open(), followed(open())];
    const large = Array.from({ length: 300 }, (_, i) => documentOf(`policy-${i}`, i + 1));
    expect(await registry.publish(by([documentOf('a')]))).toEqual({ kind: 'published', revision: 1 });
    expect(await registry.publish(by(large))).toEqual({ kind: 'published', revision: 2 });
    await states.reached((state) => policiesOf(state)?.revision === 2);
    expect(policiesOf(states.all.at(-1))?.documents.toSorted()).toEqual(large.toSorted());
    expect(new Set(states.all.map((state) => policiesOf(state)?.documents.length))).not.toContain(299);
  });

  it('reads back to check whether an unacknowledged write succeeded', async () => {
    for (const happens of [true, false]) {
      await restore([]);
      let isLost = true;
      const deaf: Store = {
        ...store,
        write: async (conditions, changes) => {
          if (!isLost) return store.write(conditions, changes);
          isLost = false;
          if (happens) await store.write(conditions, changes);
          throw Object.assign(new Error('no answer'), { code: 'UNAVAILABLE' });
        },
      };
      const registry = open(deaf);
      await expect(registry.publish(by([documentOf('a')]))).rejects.toThrow('no answer');
      expect(await registry.publish(by([documentOf('a')]))).toEqual({
        kind: happens ? 'unchanged' : 'published',
        revision: 1,
      });
      expect((await store.read(AUDIT_PREFIX)).entries).toHaveLength(1);
    }
  });

  it('rejects non-policies, and reports an oversized policy with its size and the limit', async () => {
    const registry = open();
    const tooLarge = JSON.parse(documentOf('large'));
    const note = 'x'.repeat(MAX_DOCUMENT_BYTES / 5);
    tooLarge.metadata.annotations = { a: note, b: note, c: note, d: note, e: note };
    const publish = async (documents: readonly string[]) => registry.publish(by(documents));
    await expect(publish([documentOf('a'), JSON.stringify(tooLarge)])).rejects.toMatchObject({
      code: 'TOO_LARGE',
      message: expect.stringMatching(/^RateLimitPolicy\/default\/large is 10\d{5} bytes, .* 1048576/),
    });
    for (const wrong of ['{', '{}', documentOf('A b')]) {
      await expect(publish([documentOf('a'), wrong])).rejects.toMatchObject({
        code: 'INVALID',
        message: expect.stringContaining('document 2'),
      });
    }
    await expect(publish([documentOf('a'), documentOf('a')])).rejects.toThrow('document 1');
    expect(await snapshot()).toEqual([]);
  });

  describe('fails verification and keeps the active policies when', () => {
    const first = [documentOf('a')];
    const cases: readonly (readonly [string, string, () => Promise<void>])[] = [
      ['it was emptied', 'is empty, but was at revision 2', () => restore([])],
      [
        'it was recreated from scratch',
        'was replaced by a different registry',
        async () => {
          await restore([]);
          for (const name of ['x', 'y', 'z']) await open().publish(by([documentOf(name)]));
        },
      ],
      ['an older copy was restored', 'was rolled back from revision 2 to 1', () => restore(older)],
      [
        'an older copy was restored and then extended',
        'has a missing or modified audit entry 2',
        async () => {
          await restore(older);
          for (const name of ['x', 'y', 'z']) await open().publish(by([documentOf(name)]));
        },
      ],
      [
        'only its head was rolled back',
        'entries that are newer than its head',
        async () => {
          await store.write(
            [],
            older.filter(({ key }) => key === HEAD_KEY),
          );
        },
      ],
      [
        'the head was edited',
        'has active policies that differ',
        async () => {
          const [head] = (await store.read(HEAD_KEY)).entries;
          const value = JSON.stringify({ ...JSON.parse(head?.value ?? ''), policies: {} });
          await store.write([], [{ kind: 'put', key: HEAD_KEY, value }]);
        },
      ],
      [
        'an entry was deleted',
        'has a missing or modified audit entry 2',
        async () => {
          await store.write([], [{ kind: 'delete', key: auditKey(2) }]);
        },
      ],
    ];
    let older: StoreChange[] = [];

    it.each(cases)('%s', async (_case, problem, harm) => {
      const registry = open();
      await registry.publish(by(first));
      older = await snapshot();
      await registry.publish(by([documentOf('b')]));
      const sound = await snapshot();
      const states = followed(registry);
      await states.reached((state) => policiesOf(state)?.revision === 2);
      await harm();
      await expect(registry.publish(by([]))).rejects.toMatchObject({
        code: 'CONFLICT',
        message: expect.stringContaining(problem),
      });
      await touchHead();
      await states.reached((state) => state.kind === 'doubtful');
      await restore(sound);
      await states.reached((state) => state.kind === 'current');
      expect(states.all.flatMap((state) => policiesOf(state)?.revision ?? [])).toEqual([2, 2]);
    });

    /** Any write to the head makes watchers reload. */
    const touchHead = async (): Promise<void> => {
      const { entries } = await store.read(HEAD_KEY);
      await store.write(
        [],
        entries.map(({ key, value }) => ({ kind: 'put', key, value })),
      );
    };
  });

  it('does not activate a policy that was tampered with', async () => {
    await open().publish(by([documentOf('a')]));
    const edited = (await snapshot())
      .filter(({ key }) => key.startsWith(DOCUMENTS_PREFIX))
      .map((change) => ({ ...change, value: documentOf('a', 1_000_000) }));
    await store.write([], edited);
    const states = followed(open());
    await states.received(1);
    expect(states.all).toEqual([
      {
        kind: 'doubtful',
        problem: expect.stringContaining('missing or modified document for RateLimitPolicy/default/a'),
      },
    ]);
  });
});
