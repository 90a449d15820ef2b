import { defineConfig } from 'vitest/config';
import { CountReporter } from '../scripts/count-reporter.ts';

// Tests on a cluster: each file has its own, one after the other, and after all other tests.
export default defineConfig({
  test: {
    name: 'e2e',
    dir: import.meta.dirname,
    include: ['**/*.test.ts'],
    // They take half an hour: `make e2e-faults`.
    exclude: process.env.FLYBALL_FAULTS === undefined ? ['faults/**'] : [],
    globalSetup: `${import.meta.dirname}/cluster/kubernetes-version.ts`,
    // One run of kubectl takes seconds on a busy machine.
    testTimeout: 180_000,
    hookTimeout: 300_000,
    fileParallelism: false,
    sequence: { groupOrder: 1 },
    reporters: ['verbose', new CountReporter()],
  },
});
