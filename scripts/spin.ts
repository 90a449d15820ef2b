// Checks a Promela model with spin (Holzmann, "The Model Checker SPIN", 1997). The search covers every reachable state,
// breadth-first, so a counterexample is as short as possible.

import { execFile } from 'node:child_process';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const execute = promisify(execFile);

/** Preprocessor definitions for a model: numbers or symbolic constants. */
export type Defines = Readonly<Record<string, number | string>>;

/** The result of a search. */
export type Search = {
  readonly states: number;
  /** The steps that violate a property, followed by the property. Undefined if no state violates any. */
  readonly counterexample: readonly string[] | undefined;
};

const MEMORY_MB = 2_000;
const MISSING =
  'models are searched with spin and a C compiler, on Debian: apt-get install spin gcc libc6-dev';

/**
 * Checks the model in `file`.
 *
 * @throws If the model has an error or the search cannot cover all states.
 */
export async function searchModel(file: string, defines: Defines = {}): Promise<Search> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-spin-'));
  const run = (program: string, args: readonly string[]): Promise<string> => runIn(folder, program, args);
  const options = Object.entries(defines).map(([name, value]) => `-D${name}=${value}`);
  try {
    copyFileSync(file, join(folder, 'model.pml'));
    await run('spin', [...options, '-a', 'model.pml']);
    await run('gcc', ['-O1', '-DSAFETY', '-DBFS', `-DMEMLIM=${MEMORY_MB}`, '-o', 'pan', 'pan.c']);
    const report = await run('./pan', []);
    const states = Number(/^\s*(\d+) states, stored$/m.exec(report)?.[1]);
    if (/errors: 0$/m.test(report) && !report.includes('Search not completed')) {
      return { states, counterexample: undefined };
    }
    if (!report.includes('assertion violated')) throw new Error(`spin could not search ${file}:\n${report}`);
    return { states, counterexample: toSteps(await run('spin', [...options, '-t', 'model.pml'])) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

async function runIn(cwd: string, program: string, args: readonly string[]): Promise<string> {
  try {
    return (await execute(program, args, { cwd, maxBuffer: 2 ** 26 })).stdout;
  } catch (error) {
    // The cast is safe: errors from execFile have these fields.
    const { code, stdout, stderr } = error as { code: unknown; stdout: string; stderr: string };
    if (code === 'ENOENT') throw new Error(MISSING);
    throw new Error(`${program} ${args.join(' ')} failed:\n${stdout}${stderr}`);
  }
}

/** The model's output when spin replays the counterexample, up to the violated property. */
function toSteps(played: string): string[] {
  const lines = played.split('\n').map((line) => line.trim());
  const broken = lines.findIndex((line) => line.includes('text of failed assertion'));
  const steps = lines.slice(0, broken).filter((line) => !line.startsWith('spin:'));
  return [...steps, `broken: ${lines[broken]?.replace(/^.*assertion: /, '')}`];
}
