// The suites that must pass before a release.

import { globSync } from 'node:fs';
import { join } from 'node:path';
import { PARTS } from './parts.ts';

/** The files of `make e2e-faults`, each of which has its own cluster. */
const FAULT_FILES = globSync('faults/**/*.test.ts', {
  cwd: join(import.meta.dirname, '../../e2e'),
}).sort();

/**
 * The arguments of `make` for each suite, in the order in which they run. Those that take hours are split, so that an
 * interrupted run loses little.
 */
export const SUITES: readonly string[] = [
  // CI runs the rest of `make test-all` on every commit.
  ...PARTS.map((part) => `test-all PART=${part}`),
  'verify',
  'sim',
  'sim-budgets',
  'sim-adaptive',
  'sim-service',
  'fuzz MINUTES=0.5',
  'storms',
  'faults',
  'soak',
  'upgrade-test',
  'otel-test',
  'identity-test',
  'openclaw-service',
  'repeats',
  'clients TABLE=limits',
  'clients TABLE=tools',
  'clients TABLE=starter',
  'clients TABLE=planted',
  'clients TABLE=capture',
  'clients TABLE=pods',
  'clients TABLE=notes',
  'clients TABLE=differences',
  'clients TABLE=terminal LATEST=1',
  // CI runs the other files on every commit.
  'e2e ONLY=slow',
  ...FAULT_FILES.map((file) => `e2e-faults ONLY=${file}`),
  'release-test',
];
