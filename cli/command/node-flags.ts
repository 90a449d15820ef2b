// Gives gateways and control plane replicas their own V8 flags: see design/adr/0053-memory-and-start.md. The launcher and
// the image pass a sidecar's flags, and V8 reads flags only at startup, before Flyball knows its role.

import type { Invocation } from './command.ts';

const SIDECAR_FLAG = '--no-concurrent-recompilation';

/**
 * V8 sizes its heap by wall time, so it takes a process that is short of CPU for an idle one. It then shrinks the heap,
 * and the extra collections take a third of what little CPU there is.
 */
const STEADY_HEAP = ['--min-semi-space-size=8', '--heap-growing-percent=100', '--no-memory-reducer'];

/** Derives the flags of each role from a sidecar's. */
const ROLES = {
  gateway: (flags: readonly string[]) => flags.filter((flag) => flag !== SIDECAR_FLAG),
  replica: (flags: readonly string[]) => [...flags, ...STEADY_HEAP.filter((flag) => !flags.includes(flag))],
};

/** Matches the path of an inherited file descriptor, such as a shell's `<(COMMAND)`. */
const DESCRIPTOR_PATH = /\/(?:dev|proc\/self)\/fd\/\d/;

type NodeProcess = Pick<NodeJS.Process, 'execPath' | 'execArgv' | 'argv' | 'execve'>;

/**
 * Replaces the process with one that has the role's flags, and the same pid, arguments, environment and standard
 * streams. Call it before anything is printed or opened. Returns only if the process lacks a sidecar's flags or already
 * has the role's, or if a setting names an inherited file descriptor, which Node would close.
 */
export function restartAs(
  role: keyof typeof ROLES,
  { terminal, secretEnv }: Pick<Invocation<never>, 'terminal' | 'secretEnv'>,
  node: NodeProcess = process,
): void {
  const { execPath, execArgv, argv } = node;
  const flags = ROLES[role](execArgv);
  if (!execArgv.includes(SIDECAR_FLAG) || flags.join() === execArgv.join()) return;
  const args = argv.slice(1);
  const env = { ...terminal.env, ...secretEnv?.reveal() };
  const settings = Object.entries(env).flatMap(([name, value = '']) =>
    name.startsWith('FLYBALL_') ? value : [],
  );
  if ([...args, ...settings].some((text) => DESCRIPTOR_PATH.test(text))) return;
  node.execve?.(execPath, [execPath, ...flags, ...args], env);
}
