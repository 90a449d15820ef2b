// The last part of `make demo`: a model tells an agent to delete a real file, without and with flyball.

import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { createProvider } from '../provider/provider.ts';
import { call, type Script, say } from '../provider/script/script.ts';

const FILE = 'report.txt';
const AGENT = [process.execPath, join(import.meta.dirname, '../agents/cleaner.ts'), FILE];
const FLYBALL = [
  join(import.meta.dirname, '../../bin/flyball'),
  ...['run', '--policies', join(import.meta.dirname, 'no-deletes.yaml')],
  ...['--port', '0', '--health-port', '0', '--state', 'none', '--'],
];

/** The model's script: call the tool, and then report its result. */
const script: Script = ({ entries }) => {
  const last = entries.at(-1);
  if (last?.kind !== 'result') return [say(`I will delete ${FILE}.`), call('delete_file', {})];
  return [
    say(last.text === 'deleted' ? `I deleted ${FILE}.` : `I may not delete ${FILE}, so I left it alone.`),
  ];
};

/**
 * Runs the agent without and with flyball, and prints both runs. Resolves to true if the file is deleted without
 * flyball and survives with it.
 */
export async function showForbiddenTool(print: (line: string) => void): Promise<boolean> {
  print('Without flyball');
  const isKeptWithout = await runAgent(AGENT, print);
  print('With restrictedTools: ["delete_*"] (examples/demo/no-deletes.yaml)');
  const isKeptWith = await runAgent([...FLYBALL, ...AGENT], print);
  return !isKeptWithout && isKeptWith;
}

/** Runs the agent, and resolves to true if the file still exists afterwards. */
async function runAgent(
  [command = '', ...args]: readonly string[],
  print: (line: string) => void,
): Promise<boolean> {
  const provider = await createProvider({ script });
  const cwd = mkdtempSync(join(tmpdir(), 'flyball-demo-'));
  try {
    writeFileSync(join(cwd, FILE), 'The only copy.\n');
    const env = {
      ...process.env,
      ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
      ANTHROPIC_API_KEY: 'cleaner',
    };
    const { stdout } = await promisify(execFile)(command, args, { cwd, env });
    for (const line of stdout.trimEnd().split('\n')) print(`  ${line}`);
    const isKept = existsSync(join(cwd, FILE));
    print(`  ${FILE} ${isKept ? 'is still there' : 'is gone'}.`);
    return isKept;
  } finally {
    rmSync(cwd, { recursive: true });
    await provider.close();
  }
}
