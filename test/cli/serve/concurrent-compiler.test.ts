// How a gateway restarts without the flag that makes V8 compile on the main thread.

import { expect, it } from 'vitest';
import { restartWithConcurrentCompiler } from '../../../cli/serve/concurrent-compiler.ts';
import { APP_START } from '../../../scripts/image/app-layer.ts';

const [NODE = '', ...IMAGE_FLAGS] = APP_START.command.slice(0, -1);

/** Returns the arguments of each `execve`. */
function restartsOf(execArgv: string[], args: string[], env: NodeJS.ProcessEnv = {}): unknown[][] {
  const restarts: unknown[][] = [];
  const execve = (...given: unknown[]) => restarts.push(given) as never;
  restartWithConcurrentCompiler({ execPath: NODE, execArgv, argv: [NODE, 'main.js', ...args], execve }, env);
  return restarts;
}

it('drops only that flag, and keeps the arguments and the environment', () => {
  const env = { FLYBALL_GATEWAY_LISTEN: '*:15443' };
  expect(restartsOf(IMAGE_FLAGS, ['serve'], env)).toEqual([
    [NODE, [NODE, '--max-semi-space-size=8', 'main.js', 'serve'], env],
  ]);
});

it('does not restart a second time', () => {
  expect(restartsOf(['--max-semi-space-size=8'], ['serve'])).toEqual([]);
});

it('does not restart if that would close a file that a setting names', () => {
  expect(restartsOf(IMAGE_FLAGS, ['serve', '--tls-key=/dev/fd/63'])).toEqual([]);
  expect(restartsOf(IMAGE_FLAGS, ['serve'], { FLYBALL_PROVIDER_KEYS: 'openai=/proc/self/fd/3' })).toEqual([]);
});
