// Takes every mode without a control plane and every kind of record (records.ts) through a restart, a SIGKILL, a move,
// and damage to each file. The record survives, or what depends on it is denied until the loss is accepted.

import { cpSync, globSync, readFileSync, rmSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { createFolder, type Folder } from '../../folder.ts';
import { sample } from '../../sample.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import {
  type Installation,
  install,
  type Location,
  MODES,
  type Mode,
  PLACES,
  type Place,
  type Policies,
  type Session,
  stateFolderOf,
} from './installation.ts';
import { filesOfAllCalls, KINDS, type Kind, type Outcome, type Probe, WITHOUT_PROBE } from './records.ts';

const ROOT = join(import.meta.dirname, '../../..');
const ENDS = ['shutdown', 'SIGKILL'] as const;
type End = (typeof ENDS)[number];

const DAMAGES: Readonly<Record<string, (path: string) => void>> = {
  deleted: (path) => rmSync(path),
  emptied: (path) => truncateSync(path),
  truncated: (path) => truncateSync(path, Math.floor(statSync(path).size / 2)),
};

const PROBED_FILES = [...new Set(Object.values(KINDS).flatMap(({ files }) => files))];
const isListed = (name: string): boolean => PROBED_FILES.includes(name) || name in WITHOUT_PROBE;

/** The name under which records.ts lists a file of a state folder. */
const nameOf = (path: string): string => path.replace(/(?<=\/).*|-(?:wal|shm|journal)$/, '');

const listFiles = (folder: string): string[] =>
  globSync('**/{*,.*}', { cwd: folder }).filter((path) => statSync(join(folder, path)).isFile());

const kindsOf = (mode: Mode): [string, Kind][] =>
  Object.entries(KINDS).filter(([, { modes = MODES }]) => modes.includes(mode));

function policiesOf(mode: Mode, isLater: boolean): Policies {
  const kinds = kindsOf(mode).map(([, kind]) => kind);
  const collect = (field: keyof Policies): string[] => kinds.flatMap(({ policy }) => policy?.[field] ?? []);
  const later = isLater ? kinds.flatMap(({ laterLimit }) => laterLimit ?? []) : [];
  return {
    limits: [...collect('limits'), ...later],
    fields: collect('fields'),
    alwaysOnLimits: collect('alwaysOnLimits'),
  };
}

/** Files that are damaged together. `lost` is the file whose records may then be unknown. */
type Target = { readonly title: string; readonly lost?: string; has(path: string): boolean };

/** Files that must have no effect are damaged in groups, because none of them can hide the effect of another. */
function targetsOf(mode: Mode, end: End): Target[] {
  const names = PROBED_FILES.filter(
    (name) =>
      kindsOf(mode).some(([, { files }]) => files.includes(name)) &&
      (mode === 'gateway' || name !== 'object-owners.db'),
  );
  const own = names.map((lost) => ({
    title: lost,
    lost,
    has: (path: string) => nameOf(path) === lost && !/-(?:wal|shm)$/.test(path),
  }));
  const logs = names
    .filter((name) => name.endsWith('.db') && name !== 'usage.db')
    .map((lost) => ({ title: `${lost}-wal`, lost, has: (path: string) => path === `${lost}-wal` }));
  return [
    ...own,
    ...(end === 'SIGKILL' ? [...logs, { title: '*-shm', has: (path: string) => path.endsWith('-shm') }] : []),
    { title: 'manifest/*', has: (path) => nameOf(path) === 'manifest/' },
    {
      title: 'all other files',
      has: (path) => nameOf(path) !== 'manifest/' && nameOf(path) in WITHOUT_PROBE,
    },
  ];
}

/** A folder with one record of each kind. `saved` has a copy of the whole root, as the last process left it. */
type Prepared = { readonly saved: string; readonly probes: ReadonlyMap<string, Probe> };

async function prepare(installation: Installation, mode: Mode, location: Location, end: End) {
  const probes = new Map<string, Probe>();
  for (const round of ['first', 'last']) {
    const session = await installation.start(location, policiesOf(mode, false));
    try {
      for (const [name, { only = round, create }] of kindsOf(mode))
        if (only === round) probes.set(name, await create(session, round));
    } finally {
      await session.end(round === 'last' ? end : 'shutdown');
    }
  }
  const saved = `${location.root}.saved`;
  cpSync(location.root, saved, { recursive: true });
  return { saved, probes };
}

async function probeAll(session: Session, { probes }: Prepared): Promise<Record<string, Outcome>> {
  const outcomes: Record<string, Outcome> = {};
  for (const [name, probe] of probes) outcomes[name] = await probe(session);
  return outcomes;
}

describe('records.ts lists', () => {
  const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

  it('every SQLite file in the source', () => {
    const layouts = globSync('{lib,sidecar,cli}/**/*.ts', { cwd: ROOT }).flatMap((file) =>
      Array.from(read(file).matchAll(/(?<!type) \w+: SqliteLayout = \{([^}]*)/g), ([, fields = '']) =>
        String(/\bname: '(.+?)'/.exec(fields)?.[1] ?? file),
      ),
    );
    expect(layouts).toContain('use.db');
    expect(layouts.filter((name) => !isListed(name))).toEqual([]);
  });

  it('every name that the manual lists for a state folder', () => {
    const [table = ''] =
      /^\| data \| in a state folder .*?\n\n/ms.exec(read('docs/reference/compatibility.md')) ?? [];
    const names = table
      .split('\n')
      .flatMap((row) => row.split('|')[2]?.match(/(?<=`)[a-z][\w./-]*(?=`)/g) ?? []);
    expect(names).toContain('use.db');
    expect(names.filter((name) => !isListed(name))).toEqual([]);
  });
});

type Variant = { readonly mode: Mode; readonly place: Place; readonly end: End };

const VARIANTS: readonly Variant[] = MODES.flatMap((mode) =>
  PLACES.flatMap((place) => ENDS.map((end) => ({ mode, place, end }))),
);

// CI takes each mode once, and the gateway twice.
const IN_CI = [
  'run the default folder shutdown',
  'serve the default folder SIGKILL',
  'gateway --state SIGKILL',
  'gateway the default folder shutdown',
  'mcp --state SIGKILL',
];

describe.each(
  sample(VARIANTS, (variant) => IN_CI.includes(Object.values(variant).join(' '))).map(
    (variant) => [variant.mode, variant.place, variant.end] as const,
  ),
)('%s with %s, after a %s', (mode, place, end) => {
  let installation: Installation;
  let folder: Folder;
  let prepared: Prepared;
  const original = (): Location => ({ root: folder.pathOf('user'), place });
  const savedState = (): string => stateFolderOf({ root: prepared.saved, place });
  const allKept = Object.fromEntries(kindsOf(mode).map(([name]) => [name, 'kept']));

  beforeAll(async () => {
    folder = createFolder();
    installation = await install(mode);
    prepared = await prepare(installation, mode, original(), end);
  });
  afterAll(async () => {
    await installation.remove();
    folder.remove();
  });

  async function start(location: Location): Promise<Session> {
    const session = await installation.start(location, policiesOf(mode, true));
    onTestFinished(() => session.end('SIGKILL'));
    return session;
  }

  it('records.ts lists every file, and some test damages it', () => {
    const targets = targetsOf(mode, end);
    const isCovered = (path: string): boolean =>
      isListed(nameOf(path)) && targets.some(({ has }) => has(path));
    expect(listFiles(savedState()).filter((path) => !isCovered(path))).toEqual([]);
  });

  it('every record survives a restart', async () => {
    expect(await probeAll(await start(original()), prepared)).toEqual(allKept);
  });

  it.each(PLACES)('every record survives a copy of the folder to an empty HOME, as %s', async (to) => {
    const location = { root: temporaryFolder(), place: to };
    cpSync(savedState(), stateFolderOf(location), { recursive: true });
    expect(await probeAll(await start(location), prepared)).toEqual(allKept);
  });

  const faults = targetsOf(mode, end).flatMap((target) =>
    Object.entries(DAMAGES).map(([how, damage]) => [target.title, how, target, damage] as const),
  );

  it.each(sample(faults, (_, at) => at % 5 === MODES.indexOf(mode)))(
    '%s %s: only what depends on it is denied, until the loss is accepted',
    async (_, __, target, damage) => {
      const location = { root: temporaryFolder(), place };
      cpSync(prepared.saved, location.root, { recursive: true });
      const state = stateFolderOf(location);
      // A process would otherwise restore its copy of the stops from the user's folder.
      if (place === '--state' && target.lost === 'stops.jsonl')
        rmSync(join(location.root, 'home'), { recursive: true });
      const paths = listFiles(state).filter(target.has);
      expect(paths).not.toEqual([]);
      for (const path of paths) damage(join(state, path));

      const session = await start(location);
      const outcomes = await probeAll(session, prepared);
      const { lost = '' } = target;
      const affected = kindsOf(mode)
        .filter(([, { files }]) => [...files, ...filesOfAllCalls(mode)].includes(lost))
        .map(([name]) => name);
      const failSafe = lost === 'trusted-addresses/' ? 'asked' : 'denied';
      expect(outcomes).toEqual({
        ...allKept,
        ...Object.fromEntries(affected.map((name) => [name, expect.toBeOneOf(['kept', failSafe])])),
      });
      if (!Object.values(outcomes).includes('denied')) return;

      await session.running.said(`flyball accept-loss --state ${state}`);
      expect(await session.command('accept-loss')).toContain(`Accepted the loss: ${join(state, lost)} `);
      const isIntact = (name: string): boolean =>
        name === 'budget with room' || !KINDS[name]?.files.includes(lost);
      const findProblems = async () =>
        Object.entries(await probeAll(session, prepared)).filter(([name, outcome]) =>
          isIntact(name) ? outcome !== 'kept' : outcome === 'denied',
        );
      await expect.poll(findProblems).toEqual([]);
    },
  );
});
