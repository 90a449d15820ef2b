// Runs the commands in a notice as a person would: pasted into a shell.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const BIN = fileURLToPath(new URL('../../../bin', import.meta.url));

/** Runs a command line, with `flyball` and its kubectl plugin in PATH. Resolves to its output, and rejects if it fails. */
export async function paste(line: string, env: NodeJS.ProcessEnv = {}): Promise<string> {
  const PATH = [BIN, env.PATH ?? [], process.env.PATH].flat().join(':');
  const { stdout, stderr } = await promisify(execFile)('sh', ['-c', line], {
    env: { ...process.env, ...env, PATH },
  });
  return stdout + stderr;
}

/** Pastes each command of a notice in turn, and resolves to their output. Rejects if it has none, or if one fails. */
export async function pasteAll(notice: string, env?: NodeJS.ProcessEnv): Promise<string> {
  const commands = Array.from(notice.matchAll(/`([^`]+)`/g), ([, line = '']) => line);
  if (commands.length === 0) throw new Error(`the notice has no command: ${notice}`);
  let output = '';
  for (const line of commands) output += await paste(line, env);
  return output;
}
