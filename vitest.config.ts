// The tiers of the tests. A file's name or folder says what it needs: see CONTRIBUTING.md.

import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { SummaryReporter } from './scripts/summary-reporter.ts';

// The default folder on macOS is behind a symbolic link, and too long for the paths of Unix sockets.
if (process.platform === 'darwin') process.env.TMPDIR = '/private/tmp';

/** A temporary state folder, so that tests do not write to the user's home. */
const state = mkdtempSync(join(tmpdir(), 'flyball-state-'));
process.on('exit', () => rmSync(state, { recursive: true, force: true }));

const SLOW = 'test/**/*.slow.test.ts';
const SIMULATIONS = 'test/core/**/*.slow.test.ts';
const SYSTEM = 'test/**/*.system.test.ts';
const FAULTS = 'test/faults/*.system.test.ts';
const MODEL = 'test/real-model/*.test.ts';
const IDENTITY = 'test/identity-provider/*.test.ts';
const DOCKERFILE = 'test/dockerfile/*.test.ts';

/**
 * Each sidecar reserves megabytes of buffers that a test never touches. By default, V8 would run a full garbage
 * collection after every few tests because of them. The slow tier keeps the defaults, because it measures memory.
 */
const RARE_COLLECTIONS = [
  '--external-memory-accounted-in-global-limit',
  '--initial-old-space-size=512',
  '--min-semi-space-size=16',
  '--no-memory-reducer',
];

/** The timeouts leave room for a busy machine, on which a test can take ten times as long. */
function tier(
  name: string,
  timeoutMs: number,
  include: string[],
  { exclude = [] as string[], isolate = false, execArgv = [] as string[] } = {},
): TestProjectInlineConfiguration {
  return {
    test: {
      name,
      include,
      exclude,
      setupFiles: ['test/seed.ts', 'test/midnight.ts', 'test/cpu-time.ts', 'test/state-home.ts'],
      testTimeout: timeoutMs,
      hookTimeout: timeoutMs,
      expect: { poll: { timeout: 50_000 } },
      // No test mocks a module. So Node loads the sources itself, once for each worker.
      isolate,
      execArgv,
      experimental: { viteModuleRunner: false, nodeLoader: false },
      env: {
        TEST_STATE_ROOT: state,
        // Messages show local times.
        TZ: 'UTC',
        // The developer's own policies must not apply to the tests.
        FLYBALL_ALWAYS_ON: 'false',
        // Hundreds of processes start, each of which would compile the same code.
        NODE_COMPILE_CACHE: join(state, 'compiled'),
        // Helm, kubectl and API servers live briefly, and would spend much of that time on garbage collection.
        GOGC: '400',
      },
      // More than there are cores, because tests wait for sockets, timers and processes.
      maxWorkers: availableParallelism() + 2,
    },
  };
}

const TEST_SOURCES = globSync('test/**/*.ts').map((file) => {
  const text = readFileSync(file, 'utf8');
  const imports = Array.from(text.matchAll(/from '(\.[^']+)'/g), ([, path = '']) =>
    join(dirname(file), path),
  );
  return { file, imports, fakesTimers: text.includes('useFakeTimers') };
});

/** The files that fake the timers, or import one that does, directly or indirectly. */
const WITH_FAKE_TIMERS = new Set(
  TEST_SOURCES.filter(({ fakesTimers }) => fakesTimers).map(({ file }) => file),
);
// The loop also visits the files that it adds.
for (const imported of WITH_FAKE_TIMERS)
  for (const { file, imports } of TEST_SOURCES) if (imports.includes(imported)) WITH_FAKE_TIMERS.add(file);

/**
 * A tier as two projects. Each file with fake timers gets a process of its own. In a shared one, the sockets and libraries
 * of earlier files would set their timers on the fake clock, where they are counted and never fire.
 */
function splitTier(
  name: string,
  timeoutMs: number,
  include: string,
  { exclude, execArgv = [] }: { exclude: string[]; execArgv?: string[] },
): TestProjectInlineConfiguration[] {
  const faking = globSync(include, { exclude }).filter((file) => WITH_FAKE_TIMERS.has(file));
  return [
    tier(name, timeoutMs, [include], { exclude: [...exclude, ...faking], execArgv }),
    tier(`${name}-fake-timers`, timeoutMs, faking, { isolate: true }),
  ];
}

export default defineConfig({
  test: {
    reporters: ['default', new SummaryReporter()],
    projects: [
      ...splitTier('fast', 60_000, 'test/**/*.test.ts', {
        exclude: [SLOW, SYSTEM, MODEL, IDENTITY, DOCKERFILE],
        execArgv: RARE_COLLECTIONS,
      }),
      ...splitTier('slow', 180_000, SLOW, { exclude: [SIMULATIONS] }),
      tier('slow-core', 1_200_000, [SIMULATIONS]),
      tier('system', 180_000, [SYSTEM], { exclude: [FAULTS] }),
      tier('faults', 180_000, [FAULTS]),
      tier('model', 180_000, [MODEL]),
      tier('identity', 600_000, [IDENTITY]),
      tier('dockerfile', 1_800_000, [DOCKERFILE]),
    ],
  },
});
