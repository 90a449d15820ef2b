// Detects a command's runtime, which determines how it can be captured. Does not execute the command.

import { closeSync, openSync, readSync } from 'node:fs';
import { basename, join } from 'node:path';
import { findExecutable, readText } from '../command/local-files.ts';
import { packageScriptOf, withoutWrappers } from './started-program.ts';

/**
 * - hooked: Node or Python, which load the hooks.
 * - unknown: a shell or the like, which may start anything, or a program that was not examined.
 * - unhooked-node, unhooked-python: started in a way that prevents the hooks from loading.
 * - java: it needs the proxy and a trust store in its own options.
 * - native: it honors HTTPS_PROXY and the trust variables.
 * - builtin-roots: it would reject the sidecar's certificate, as Go on macOS and Rust with built-in roots do.
 */
export type Runtime =
  | 'hooked'
  | 'unknown'
  | 'unhooked-node'
  | 'unhooked-python'
  | 'java'
  | 'native'
  | 'builtin-roots';

const NODE = /^(?:node|nodejs|npm|npx|pnpm|pnpx|yarn)$/;
const PYTHON = /^(?:(?:python|pypy)[\d.]*t?|uv|uvx)$/;

const BY_NAME: readonly (readonly [RegExp, Runtime])[] = [
  [/^(?:java|mvnw?|gradlew?|kotlin|scala|sbt|jbang|groovy)$/, 'java'],
  [/^(?:bunx?|deno)$/, 'native'],
  [/^(?:(?:ba|da|z|k|fi)?sh|g?make|just)$/, 'unknown'],
];

/** Node's permission model denies read access to the hook. */
export const NODE_PERMISSION = /^--(?:experimental-)?permission$/;

/** Linux allows four interpreters in a chain. */
const MAX_DEPTH = 4;

const READ_BUFFER_BYTES = 2 ** 20;
/** Bounds the startup delay caused by scanning a binary. */
const MAX_SEARCHED_BYTES = 64 * READ_BUFFER_BYTES;
const TRUST_VARIABLE = 'SSL_CERT_FILE';

/** Markers near the start of a binary that show it honors the CA variable: a library name, or Go's ELF note. */
const TRUSTING_MARKS = ['libssl.so', 'libcurl.so', 'libruby', '\x04\0\0\0Go\0\0'];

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

/** The `node-options` of npm or pnpm, which replace NODE_OPTIONS in scripts; undefined if there are none. */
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

/** Whether Python's own options, which end at the script, `-c` or `-m`, make it ignore PYTHONPATH or `site`. */
function ignoresEnvironment([first = '', ...others]: readonly string[]): boolean {
  if (/^-[bBdiOPqRsuvx]*[EIS]/.test(first)) return true;
  if (!/^-[a-zA-Z]/.test(first) || /^-[bBdiOPqRsuvx]*[cm]/.test(first)) return false;
  return ignoresEnvironment(/^-[WX]$/.test(first) ? others.slice(1) : others);
}

/** Returns the interpreter command line for a script, or the runtime for any other file. */
function inspect(file: string, isTrusting: boolean): readonly string[] | Runtime {
  let fd: number | undefined;
  try {
    fd = openSync(file, 'r');
    const buffer = Buffer.allocUnsafe(READ_BUFFER_BYTES);
    const head = buffer.subarray(0, readSync(fd, buffer, 0, READ_BUFFER_BYTES, 0));
    const start = head.toString('utf8', 0, 1_024);
    // pip starts Python from a shell if its path is long or has a space.
    const line = /^#!\/bin\/sh\n'''exec' (.*) "\$0"/.exec(start)?.[1] ?? /^#!(.*)/.exec(start)?.[1];
    if (line !== undefined)
      return line.match(/"[^"]*"|'[^']*'|\S+/g)?.map((word) => word.replaceAll(/["']/g, '')) ?? 'unknown';
    if (!start.includes('\0')) return 'unknown';
    // On non-ELF systems, Go and most other runtimes use the system trust store, whichever strings the binary contains.
    if (!isTrusting && !start.startsWith('\x7fELF')) return 'builtin-roots';
    return isTrusting || TRUSTING_MARKS.some((name) => head.includes(name)) || namesTrustVariable(fd, buffer)
      ? 'native'
      : 'builtin-roots';
  } catch {
    return 'builtin-roots';
  } finally {
    if (fd !== undefined) closeSync(fd);
  }
}

/** Whether the binary contains the name of the CA variable, which indicates that it reads the variable. */
function namesTrustVariable(fd: number, buffer: Buffer): boolean {
  for (let at = 0; at < MAX_SEARCHED_BYTES; at += buffer.length - TRUST_VARIABLE.length) {
    const length = readSync(fd, buffer, 0, buffer.length, at);
    if (buffer.subarray(0, length).includes(TRUST_VARIABLE)) return true;
    if (length < buffer.length) break;
  }
  return false;
}
