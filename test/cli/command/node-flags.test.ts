// How a gateway and a control plane replica restart with their own V8 flags.

import { describe, expect, it } from 'vitest';
import { restartAs } from '../../../cli/command/node-flags.ts';
import { Secret } from '../../../lib/runtime/secret.ts';
import { APP_START } from '../../../scripts/image/app-layer.ts';

const [NODE = '', ...IMAGE_FLAGS] = APP_START.command.slice(0, -1);

const STEADY_HEAP = ['--min-semi-space-size=8', '--heap-growing-percent=100', '--no-memory-reducer'];

describe.each([
  ['gateway', ['--max-semi-space-size=8']],
  ['replica', [...IMAGE_FLAGS, ...STEADY_HEAP]],
] as const)('a %s', (role, flags) => {
  /** Returns the arguments of each `execve`. */
  function restartsOf(execArgv: readonly string[], args: string[], env = {}, secrets = {}): unknown[][] {
    const restarts: unknown[][] = [];
    const execve = (...given: unknown[]) => restarts.push(given) as never;
    restartAs(
      role,
      { terminal: { env } as never, secretEnv: new Secret(secrets) },
      { execPath: NODE, execArgv: [...execArgv], argv: [NODE, 'main.js', ...args], execve },
    );
    return restarts;
  }

  it('gets its flags, and keeps its arguments, environment and secrets', () => {
    const [env, secrets] = [{ FLYBALL_LISTEN: '*:15443' }, { FLYBALL_TOKEN: 'secret' }];
    expect(restartsOf(IMAGE_FLAGS, ['--log-level=debug'], env, secrets)).toEqual([
      [NODE, [NODE, ...flags, 'main.js', '--log-level=debug'], { ...env, ...secrets }],
    ]);
  });

  it('keeps a flag that is given twice', () => {
    const preloads = ['-r', './a.cjs', '-r', './b.cjs'];
    expect(restartsOf([...preloads, ...IMAGE_FLAGS], [])).toEqual([
      [NODE, [NODE, ...preloads, ...flags, 'main.js'], {}],
    ]);
  });

  it('does not restart a second time', () => {
    expect(restartsOf(flags, [])).toEqual([]);
  });

  it('does not restart a process that the launcher did not start', () => {
    expect(restartsOf(['--inspect'], [])).toEqual([]);
  });

  it('does not restart if that would close a file that a setting names', () => {
    expect(restartsOf(IMAGE_FLAGS, ['--tls-key=/dev/fd/63'])).toEqual([]);
    expect(restartsOf(IMAGE_FLAGS, [], { FLYBALL_TLS_KEY: '/proc/self/fd/3' })).toEqual([]);
    expect(restartsOf(IMAGE_FLAGS, [], {}, { FLYBALL_PROVIDER_KEYS: 'openai=/dev/fd/3' })).toEqual([]);
  });
});
