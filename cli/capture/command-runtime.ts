// Detects a command's runtime without executing the command. The runtime determines how its traffic can be captured.

import { closeSync, openSync, readSync } from 'node:fs';
import { basename, join } from 'node:path';
import { findExecutable, readText } from '../command/local-files.ts';
import { packageScriptOf, withoutWrappers } from './started-program.ts';

/**
 * The runtime of a command:
 * - hooked: Node or Python, both of which load the hooks.
 * - unknown: a program that may start anything, such as a shell, or a program that was not examined.
 * - unhooked-node, unhooked-python: Node or Python, started in a way that prevents the hooks from loading.
 * - java: a JVM, which needs the proxy and a trust store in its JVM options.
 * - native: a binary that honors HTTPS_PROXY and the CA variables.
 * - builtin-roots: a binary that would reject the sidecar's certificate, such as Go before 1.27 on macOS, or Rust with
 *   built-in roots.
 */
export type Runtime =
  'hooked' | 'unknown' | 'unhooked-node' | 'unhooked-python' | 'java' | 'native' | 'builtin-roots';

const NODE = /^(?:node|nodejs|npm|npx|pnpm|pnpx|yarn)$/;
const PYTHON = /^(?:(?:python|pypy)[\d.]*t?|uv|uvx)$/;

const BY_NAME: readonly (readonly [RegExp, Runtime])[] = [
  [/^(?:java|mvnw?|gradlew?|kotlin|scala|sbt|jbang|groovy)$/, 'java'],
  [/^(?:bunx?|deno)$/, 'native'],
  [/^(?:(?:ba|da|z|k|fi)?sh|g?make|just)$/, 'unknown'],
];

/** Matches the flag that enables Node's permission model, which denies read access to the hook file. */
export const NODE_PERMISSION = /^--(?:experimental-)?permission$/;

/** The maximum depth of nested script interpreters. Linux allows four. */
const MAX_DEPTH = 4;

const READ_BUFFER_BYTES = 2 ** 20;
/** Bounds the startup delay caused by scanning a binary. */
const MAX_SEARCHED_BYTES = 64 * READ_BUFFER_BYTES;
const TRUST_VARIABLE = 'SSL_CERT_FILE';

/**
 * Markers that show that a binary honors the CA variable: a library name, or Go's ELF note. They appear near the start
 * of the file.
 */
const TRUSTING_MARKS = ['libssl.', 'libcurl.', 'libruby', '\x04\0\0\0Go\0\0'];

/** The name of a section in the header of a Go binary for macOS. */
const MACH_O_GO_MARK = '__gopclntab';

/** The GODEBUG setting with which Go honors the CA variable on macOS. It exists since Go 1.27. */
export const GO_TRUST_SETTING = 'x509sslcertoverrideplatform';

/**
 * Detects the runtime of a command started in the working directory with this environment. If `isTrusting` is set, a
 * binary is assumed to be `native`, which skips a slow scan.
 */
export function runtimeOf(
  words: readonly string[],
  env: NodeJS.ProcessEnv,
  isTrusting = false,
  depth = 0,
): Runtime {
  const [program = '', ...args] = withoutWrappers(words);
  const name = basename(program);
  const wrappers = words.slice(0, -args.length - 1);
  if (NODE.test(name)) return runtimeOfNode([...wrappers, name, ...args], env, depth);
  if (PYTHON.test(name))
    return ignoresEnvironment(args) || replaces('PYTHONPATH', wrappers) ? 'unhooked-python' : 'hooked';
  const named = BY_NAME.find(([pattern]) => pattern.test(name))?.[1];
  const file = named === undefined && depth < MAX_DEPTH ? findExecutable(program, env.PATH) : undefined;
  if (file === undefined) return named ?? 'unknown';
  const found = inspect(file, isTrusting);
  return typeof found === 'string'
    ? found
    : runtimeOf([...wrappers, ...found, file, ...args], env, isTrusting, depth + 1);
}

/**
 * Returns the `node-options` setting of npm or pnpm, or undefined if it is not set. In package scripts, this setting
 * replaces NODE_OPTIONS.
 */
export function findNpmNodeOptions(env: NodeJS.ProcessEnv): string | undefined {
  const texts = ['.npmrc', 'pnpm-workspace.yaml', join(env.HOME ?? '', '.npmrc')].map(readText).join('\n');
  const written = /^\s*(?:node-options\s*=|nodeOptions:)[ \t]*(["']?)(.+?)\1\s*$/m.exec(texts)?.[2];
  const options = env.npm_config_node_options || env.NPM_CONFIG_NODE_OPTIONS || written;
  return options?.includes('NODE_OPTIONS') ? undefined : options;
}

function runtimeOfNode(words: readonly string[], env: NodeJS.ProcessEnv, depth: number): Runtime {
  const script = packageScriptOf(words);
  const ofScript =
    script.length > 0 && depth < MAX_DEPTH ? runtimeOf(script, env, false, depth + 1) : 'hooked';
  if (ofScript !== 'hooked' && ofScript !== 'builtin-roots' && ofScript !== 'unknown') return ofScript;
  const isNpm = words.some((word) => /^p?np[mx]$/.test(word));
  const isUnhooked =
    words.some((word) => NODE_PERMISSION.test(word)) ||
    replaces('NODE_OPTIONS', [...words, ...script]) ||
    (isNpm && findNpmNodeOptions(env) !== undefined);
  return isUnhooked ? 'unhooked-node' : 'hooked';
}

/** Whether an argument overwrites the variable instead of extending its old value. */
function replaces(variable: string, words: readonly string[]): boolean {
  return words.some((word) => word.startsWith(`${variable}=`) && !word.includes('$'));
}

/**
 * Whether the interpreter options make Python ignore PYTHONPATH or `site`. Interpreter options end at the script name,
 * `-c` or `-m`.
 */
function ignoresEnvironment([first = '', ...others]: readonly string[]): boolean {
  if (/^-[bBdiOPqRsuvx]*[EIS]/.test(first)) return true;
  if (!/^-[a-zA-Z]/.test(first) || /^-[bBdiOPqRsuvx]*[cm]/.test(first)) return false;
  return ignoresEnvironment(/^-[WX]$/.test(first) ? others.slice(1) : others);
}

/**
 * Inspects an executable file. For a script, returns the command line of its interpreter. For any other file, returns
 * its runtime.
 */
function inspect(file: string, isTrusting: boolean): readonly string[] | Runtime {
  let fd: number | undefined;
  try {
    fd = openSync(file, 'r');
    const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
    const head = buffer.subarray(0, readSync(fd, buffer, 0, READ_BUFFER_BYTES, 0));
    const start = head.toString('utf8', 0, 1_024);
    // If the path to Python is long or contains a space, pip writes a script that starts Python through a shell.
    const line = /^#!\/bin\/sh\n'''exec' (.*) "\$0"/.exec(start)?.[1] ?? /^#!(.*)/.exec(start)?.[1];
    if (line !== undefined)
      return line.match(/"[^"]*"|'[^']*'|\S+/g)?.map((word) => word.replaceAll(/["']/g, '')) ?? 'unknown';
    if (!start.includes('\0')) return 'unknown';
    return isTrusting || honorsTrustVariable(fd, head, buffer) ? 'native' : 'builtin-roots';
  } catch {
    return 'builtin-roots';
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** A binary that contains the name of the CA variable is assumed to read it. Overwrites `buffer`. */
function honorsTrustVariable(fd: number, head: Buffer, buffer: Buffer): boolean {
  if (head.includes(MACH_O_GO_MARK)) return contains(fd, GO_TRUST_SETTING, buffer);
  return TRUSTING_MARKS.some((mark) => head.includes(mark)) || contains(fd, TRUST_VARIABLE, buffer);
}

function contains(fd: number, text: string, buffer: Buffer): boolean {
  for (let at = 0; at < MAX_SEARCHED_BYTES; at += buffer.length - text.length) {
    const length = readSync(fd, buffer, 0, buffer.length, at);
    if (buffer.subarray(0, length).includes(text)) return true;
    if (length < buffer.length) break;
  }
  return false;
}
