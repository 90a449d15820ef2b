import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { SummaryReporter } from '../scripts/summary-reporter.ts';

const hasFaults = process.env.FLYBALL_FAULTS !== undefined;
const hasRelease = process.env.FLYBALL_RELEASE !== undefined;

// Tests on a cluster: each file has its own.
export default defineConfig({
  test: {
    name: 'e2e',
    dir: import.meta.dirname,
    include: ['**/*.test.ts'],
    // Long runs: `make e2e-faults` and `make release-test`.
    exclude: [...(hasFaults ? [] : ['faults/**']), ...(hasRelease ? [] : ['release/**'])],
    globalSetup: ['cluster/kubernetes-version.ts', 'setup.ts'].map(
      (file) => `${import.meta.dirname}/${file}`,
    ),
    // One run of kubectl takes seconds on a busy machine.
    testTimeout: 180_000,
    hookTimeout: 300_000,
    // Kubernetes' programs would spend much of their short lives on garbage collection.
    env: { GOGC: '400' },
    // Each poll starts kubectl, which takes the CPU from the cluster that it waits for.
    expect: { poll: { interval: 500 } },
    // Tests of faults measure pauses. More than two clusters would exceed the usual limits of inotify.
    maxWorkers: hasFaults ? 1 : Math.min(2, availableParallelism()),
    reporters: ['verbose', new SummaryReporter()],
  },
});
