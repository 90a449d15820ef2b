// Chooses the container engine. kind itself picks Docker whenever its client is installed, even if only Podman is running.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { findExecutable } from '../../cli/command/local-files.ts';

const ENGINES = ['docker', 'podman'] as const;
export type ContainerEngine = (typeof ENGINES)[number];

/** A client can hang while its virtual machine is paused. */
const TIMEOUT_MS = 30_000;

/** Resolves to an engine that responds, or to undefined. `KIND_EXPERIMENTAL_PROVIDER` restricts the choice to one. */
export function findContainerEngine(env: NodeJS.ProcessEnv): Promise<ContainerEngine | undefined> {
  return requireContainerEngine('this command', env).catch(() => undefined);
}

/** Like {@link findContainerEngine}, but rejects with the problem of each engine if none responds. `subject` needs it. */
export async function requireContainerEngine(
  subject: string,
  env: NodeJS.ProcessEnv,
): Promise<ContainerEngine> {
  const chosen = env.KIND_EXPERIMENTAL_PROVIDER;
  const candidates = ENGINES.filter((engine) => !chosen || engine === chosen);
  if (candidates.length === 0)
    throw new Error(`KIND_EXPERIMENTAL_PROVIDER must be docker or podman, not "${chosen}"`);
  const problems: string[] = [];
  for (const engine of candidates) {
    const problem = await probe(engine, env).catch((error: Error) =>
      error.message.trim().replaceAll('\n', ': '),
    );
    if (problem === undefined) return engine;
    problems.push(`  ${engine}: ${problem}`);
  }
  const hint = `hint: start ${candidates.join(' or ')}`;
  throw new Error([`${subject} needs a running container engine:`, ...problems, hint].join('\n'));
}

/** Resolves to the reason why the client is unusable, if there is one. Rejects if its engine does not respond. */
async function probe(engine: ContainerEngine, env: NodeJS.ProcessEnv): Promise<string | undefined> {
  if (findExecutable(engine, env.PATH) === undefined) return 'not found in PATH';
  const run = (arg: string) =>
    promisify(execFile)(engine, [arg], { env, timeout: TIMEOUT_MS, killSignal: 'SIGKILL' });
  // The podman-docker package installs Podman under this name. kind tells them apart in the same way.
  if (engine === 'docker' && !(await run('-v')).stdout.startsWith('Docker version'))
    return 'an alias for another engine';
  await run('info');
  return undefined;
}
