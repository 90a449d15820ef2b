// `flyball backup save|restore`: saves the control plane's data in etcd to a file, and restores it.

import { createClock } from '../../lib/runtime/clock.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { count, type SettingParser } from '../../lib/runtime/setting-parsers.ts';
import type { EtcdAddress } from '../../operator/store/etcd-client.ts';
import { ETCD_SETTINGS, toEtcdAddress } from '../../operator/store/etcd-settings.ts';
import type { Store } from '../../operator/store/store.ts';
import { type Command, EXIT, type Invocation, type Terminal } from '../command/command.ts';
import { reportingProblems } from '../command/problem-command.ts';
import { systemUser } from '../command/system-user.ts';
import { readBackup, save, saveInFolder } from './backup-files.ts';

const TIME_HINT = 'a timestamp with a time zone, such as 2026-03-01T04:00:00Z';

const TIME: SettingParser<number> = {
  form: 'TIME',
  hint: TIME_HINT,
  secret: false,
  parse: (text) => {
    const value = /^\d{4}-.*T.*(Z|[+-]\d\d:\d\d)$/.test(text) ? Date.parse(text) : Number.NaN;
    return Number.isNaN(value)
      ? { kind: 'invalid', problem: `is not a valid time; use ${TIME_HINT}` }
      : { kind: 'valid', value };
  },
};

/** The settings that `flyball backup` and `kubectl flyball backup` have in common. */
export const BACKUP_SETTINGS = {
  spentPercent: {
    flag: '--spent-percent',
    parser: count(0, 100),
    doc: 'restore: the percentage of each budget to write off for spending since the backup. 100 exhausts all budgets.',
  },
  keep: {
    flag: '--keep',
    parser: count(1, 10_000),
    doc: 'save: treat FILE as a folder. Add a timestamped backup to it, and keep only this many backups.',
  },
  snapshotTime: {
    flag: '--snapshot-time',
    parser: TIME,
    doc: 'restore, instead of FILE: etcd was already restored from a native snapshot taken at this time.',
  },
} as const;

/** The help texts that both programs share. */
export const BACKUP_HELP = {
  name: 'backup',
  summary: 'back up or restore budgets, usage and the audit record',
  group: 'operate',
  description:
    '`save` writes all control plane state from etcd to a file, without downtime. `restore` replaces the state in etcd with it;\n' +
    'stop the control plane first. Sidecars continue without a restart, and the audit record shows the gap. Not all spending since\n' +
    'the backup can be recovered, so specify how much to write off. See docs/kubernetes/backup.md.',
} as const;

/** A save or restore operation. `by` is the user name. Resolves to the text to print. */
type Task = (store: Store, by: string) => Promise<string>;

const TABLE = { ...BACKUP_SETTINGS, ...ETCD_SETTINGS } as const;

export const backup: Command<typeof TABLE> = reportingProblems({
  ...BACKUP_HELP,
  usage: [
    'backup save (FILE | FOLDER --keep COUNT) --etcd URL',
    'backup restore (FILE | --snapshot-time TIME) --spent-percent COUNT --etcd URL',
  ],
  examples: [
    ['flyball backup save flyball.backup --etcd http://127.0.0.1:2379', 'while replicas are running'],
    [
      'flyball backup restore flyball.backup --spent-percent 5 --etcd http://127.0.0.1:2379',
      'with all replicas stopped',
    ],
  ],
  table: TABLE,
  run: async (invocation) => {
    const task = await toBackupTask(invocation);
    const address = toEtcdAddress(invocation.settings);
    if (address === undefined) throw new Problem('INVALID', 'missing etcd address: pass --etcd URL');
    return runBackupTask(task, address, systemUser(), invocation.terminal);
  },
});

/**
 * Parses a command line into a task.
 *
 * @throws Problem (INVALID) if the command line or the file to restore is invalid.
 */
export async function toBackupTask({
  words: [verb, file, more],
  settings: { spentPercent, snapshotTime, keep },
}: Pick<Invocation<typeof BACKUP_SETTINGS>, 'words' | 'settings'>): Promise<Task> {
  if (verb === 'save' && file !== undefined && more === undefined)
    return (store) => (keep === undefined ? save(store, file) : saveInFolder(store, file, keep));
  if (verb === 'restore' && keep !== undefined)
    throw new Problem('INVALID', '--keep cannot be combined with restore: specify a single backup file');
  if (verb !== 'restore' || more !== undefined || (file === undefined) === (snapshotTime === undefined))
    throw new Problem(
      'INVALID',
      'expected `backup save FILE`, `backup restore FILE` or `backup restore --snapshot-time TIME`',
    );
  if (spentPercent === undefined) {
    throw new Problem(
      'INVALID',
      'missing --spent-percent: specify the highest percentage of any budget that may have been spent since the backup, from 0 to 100 (docs/kubernetes/backup.md#what-budgets-count-after-a-restore)',
    );
  }
  const from = file === undefined ? { takenMs: snapshotTime ?? 0 } : await readBackup(file);
  const { restore } = await import('../../operator/backup/restore.ts');
  return async (store, by) => {
    const { entry, budgetKeys } = await restore({ store, clock: createClock(), from, spentPercent, by });
    const writtenOff =
      `budget keys with ${spentPercent}% written off: ${budgetKeys}; \`budget history\` lists them once the control plane is running\n` +
      'up to 27.5% more stays reserved for two minutes, and for as long as any sidecar in the backup is missing\n';
    return (
      `restored the state as of ${entry.gap?.since}; entry ${entry.revision} of the audit record shows the gap\n` +
      `${spentPercent > 0 ? writtenOff : ''}start the control plane now\n`
    );
  };
}

/** Runs the task and resolves to the exit code. Propagates any Problem from the task. */
export async function runBackupTask(
  task: Task,
  address: EtcdAddress,
  by: string,
  terminal: Terminal,
): Promise<number> {
  // Loaded lazily, to save memory in other commands.
  const { createEtcdStore } = await import('../../operator/store/etcd-store.ts');
  const store = createEtcdStore({ address, clock: createClock() });
  try {
    terminal.out(await task(store, by));
    return EXIT.ok;
  } finally {
    await store.close();
  }
}
