// Loads the data of a released control plane into the store of a `ControlWorld`.

import { type BackupEntry, parseBackup } from '../../operator/backup/backup.ts';
import { restore } from '../../operator/backup/restore.ts';
import type { StoreChange } from '../../operator/store/store.ts';
import type { ControlWorld, WorldReplica } from '../operator/control-world.ts';
import { createMemoryStore } from '../operator/store/memory-store.ts';
import { testClock } from '../time/test-clock.ts';
import { parseLines } from './released-sample.ts';

/** Loads the installation that was stored below the etcd prefix `/NAME/`, or backed up as `NAME.backup`. */
export type Load = (world: ControlWorld, name: string) => Promise<unknown>;

/** Returns the loaders for a sample's `etcd.jsonl` and for its backups. */
export function createLoaders(readSample: (name: string) => string): Record<'loadEtcd' | 'loadBackup', Load> {
  const etcd = parseLines<BackupEntry>(readSample('etcd.jsonl'));

  /** Writes each key at its original revision, because the usage history refers to revisions. */
  const loadEtcd: Load = async ({ keys }, name) => {
    const own = etcd.filter(({ key }) => key.startsWith(`/${name}/`));
    for (const [at, entries] of [...Map.groupBy(own, ({ modRevision }) => modRevision)].sort(
      ([a], [b]) => a - b,
    )) {
      while (keys.read('/filler').revision < at - 1)
        keys.write([], [{ kind: 'put', key: '/filler', value: '' }]);
      keys.write(
        [],
        entries.map(
          ({ key, value }): StoreChange => ({ kind: 'put', key: key.replace(name, 'flyball'), value }),
        ),
      );
    }
  };

  const loadBackup: Load = ({ keys }, name) => {
    const [clock, from] = [testClock(), parseBackup(readSample(`${name}.backup`), name)];
    return restore({ store: createMemoryStore(clock, keys), clock, from, spentPercent: 0, by: 'bob' });
  };

  return { loadEtcd, loadBackup };
}

/** The value for `--control`. */
export const urlOf = ({ healthPort }: WorldReplica): string => `http://127.0.0.1:${healthPort}`;
