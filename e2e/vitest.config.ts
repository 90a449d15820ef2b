import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SummaryReporter } from '../scripts/summary-reporter.ts';

const hasFaults = process.env.FLYBALL_FAULTS !== undefined;
const hasRelease = process.env.FLYBALL_RELEASE !== undefined;

// Cluster tests. Each file starts its own cluster.
export default defineConfig({
  test: {
    name: 'e2e',
    dir: import.meta.dirname,
    include: ['**/*.test.ts'],
    // Long runs: `make e2e-faults` and `make release-test`.
    exclude: [...(hasFaults ? [] : ['faults/**']), ...(hasRelease ? [] : ['release/**'])],
    globalSetup: `${import.meta.dirname}/setup.ts`,
    // One run of kubectl takes seconds on a busy machine.
    testTimeout: 180_000,
    hookTimeout: 300_000,
    // With the default setting, the short-lived Kubernetes processes spend much of their time on garbage collection.
    env: { GOGC: '400' },
    // Each poll starts kubectl, which competes with the cluster for CPU.
    expect: { poll: { interval: 500 } },
    // Fault tests measure pauses, so they run alone. So does `make test-cluster`, whose clusters would starve
    // each other. More than two clusters would exceed the default inotify limits.
    maxWorkers: hasFaults ? 1 : Math.min(2, availableParallelism()),
    reporters: ['verbose', new SummaryReporter()],
  },
});
