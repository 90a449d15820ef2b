// Programs that the tests use.

import { spawn } from 'node:child_process';

/** Where kubectl finds our plugin. */
const PLUGINS = new URL('../../bin', import.meta.url).pathname;

export type ProgramOptions = { readonly env?: NodeJS.ProcessEnv; readonly input?: string | undefined };

/** The failure of a program. The message is its error output. */
export type ProgramFailure = Error & { readonly code: number | null; readonly printed: string };

/** Resolves to the program's output; rejects with a ProgramFailure. */
export function runProgram(
  program: string,
  args: readonly string[],
  { env = process.env, input = '' }: ProgramOptions = {},
): Promise<string> {
  return new Promise((resolve, reject) => {
    const withPlugin = { ...env, PATH: `${env.PATH}:${PLUGINS}` };
    const child = spawn(program, args, { env: withPlugin, stdio: ['pipe', 'pipe', 'pipe'] });
    const printed: Buffer[] = [];
    const complained: Buffer[] = [];
    child.stdout.on('data', (chunk: Buffer) => printed.push(chunk));
    child.stderr.on('data', (chunk: Buffer) => complained.push(chunk));
    child.on('error', reject);
    child.on('close', (code) => {
      const text = Buffer.concat(printed).toString();
      if (code === 0) return resolve(text);
      const complaint = Buffer.concat(complained).toString().trim();
      reject(Object.assign(new Error(`${program} ${args.join(' ')}: ${complaint}`), { code, printed: text }));
    });
    // The program may exit before reading all input.
    child.stdin.on('error', () => undefined);
    child.stdin.end(input);
  });
}
