import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { defineConfig } from 'vitest/config';
import { CountReporter } from './scripts/count-reporter.ts';

/** A temporary state folder, so that tests do not write to the user's home. */
const state = mkdtempSync(join(tmpdir(), 'flyball-state-'));
process.on('exit', () => rmSync(state, { recursive: true, force: true }));

export default defineConfig({
  test: {
    reporters: ['default', new CountReporter()],
    projects: [
      {
        test: {
          name: 'parts',
          include: ['test/**/*.test.ts'],
          setupFiles: ['test/seed.ts'],
          // What takes 6 s on a quiet machine takes more than a minute on a busy and slow one.
          testTimeout: 180_000,
          hookTimeout: 180_000,
          // Hundreds of processes start, each of which would compile the same code.
          env: { XDG_STATE_HOME: state, NODE_COMPILE_CACHE: join(state, 'compiled') },
          // Two cores: more workers only add noise to tests that await real sockets.
          maxWorkers: 2,
        },
      },
      'e2e/vitest.config.ts',
    ],
  },
});
