// Gives a gateway V8's concurrent compiler, which the launcher and the image turn off to keep sidecars small: see
// design/adr/0053-memory-and-start.md. V8 reads that flag only at startup, before Flyball knows that it is a gateway.

const SIDECAR_FLAG = '--no-concurrent-recompilation';

/** Matches the path of an inherited file descriptor, such as a shell's `<(COMMAND)`. */
const DESCRIPTOR_PATH = /\/(?:dev|proc\/self)\/fd\/\d/;

type NodeProcess = Pick<NodeJS.Process, 'execPath' | 'execArgv' | 'argv' | 'execve'>;

/**
 * Replaces the process with one that compiles on other threads, under the same pid, arguments and standard streams, and
 * with the environment `env`. Call it before anything is printed or opened. Returns only if the process already compiles
 * concurrently, or if a setting names an inherited file descriptor, which Node would close.
 */
export function restartWithConcurrentCompiler(node: NodeProcess, env: NodeJS.ProcessEnv): void {
  const { execPath, execArgv, argv } = node;
  const args = argv.slice(1);
  const settings = Object.entries(env).flatMap(([name, value = '']) =>
    name.startsWith('FLYBALL_') ? value : [],
  );
  if (!execArgv.includes(SIDECAR_FLAG) || [...args, ...settings].some((text) => DESCRIPTOR_PATH.test(text)))
    return;
  node.execve?.(execPath, [execPath, ...execArgv.filter((flag) => flag !== SIDECAR_FLAG), ...args], env);
}
