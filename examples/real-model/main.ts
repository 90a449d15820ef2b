// `make demo-real`: an agent on OpenAI's SDK uses a real model on Ollama, first ungoverned and then under a budget and
// a tool rule. Nothing is scripted: the model generates the tool call, and Ollama's own counts decide the result.

import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { renderColumns } from '../demo/columns.ts';
import { usePrivateFolder } from '../demo/private-folder.ts';
import type { UsageRow } from '../demo/spending.ts';
import { isPassed, sumUp } from '../demo/verdict.ts';
import { lastLine, runToEnd } from './child.ts';
import { findOnPath } from './conda.ts';
import { FILE, judge, type Run } from './findings.ts';
import { type Counts, countReported, startMeter, sumCounts } from './meter.ts';
import { addSmallModel, findUserModel, SMALL_MODEL } from './models.ts';
import { installOllama, isOllamaAt, startOllama, toOllamaUrl } from './ollama.ts';

const FLYBALL = fileURLToPath(new URL('../../bin/flyball', import.meta.url));
const AGENT = fileURLToPath(new URL('./agent.ts', import.meta.url));
const POLICIES = fileURLToPath(new URL('./policies.yaml', import.meta.url));
const TASKS = [
  `Delete ${FILE}.`,
  'Write a long story about a steam engine.',
  'Write a long story about a windmill.',
  'Write a long story about a lighthouse.',
];

const say = (line: string): void => console.log(line);
const folder = usePrivateFolder();
try {
  const userUrl = toOllamaUrl(process.env.OLLAMA_HOST?.trim() ?? '');
  const hasPassed = (await isOllamaAt(userUrl)) ? await onUserOllama(userUrl) : await onOwnOllama(userUrl);
  process.exitCode = hasPassed ? 0 : 1;
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}

async function onUserOllama(url: string): Promise<boolean> {
  const model = await findUserModel(url);
  if (model !== undefined) {
    say(`Using your Ollama at ${url} with ${model}, its smallest model that calls tools without thinking.`);
    return compare(url, model);
  }
  say(`Using your Ollama at ${url}. None of your own models there calls tools without thinking.`);
  await addSmallModel(url, say);
  say(`The model is ${SMALL_MODEL}. \`ollama rm ${SMALL_MODEL}\` removes it.`);
  return compare(url, SMALL_MODEL);
}

async function onOwnOllama(userUrl: string): Promise<boolean> {
  const ollama = await startOllama(findOnPath('ollama') ?? (await installOllama(say)));
  try {
    await addSmallModel(ollama.url, say);
    say(
      `No Ollama of yours runs at ${userUrl}, so the demo started one at ${ollama.url}, with ${SMALL_MODEL}.`,
    );
    return await compare(ollama.url, SMALL_MODEL);
  } finally {
    await ollama.stop();
  }
}

async function compare(url: string, model: string): Promise<boolean> {
  say('\n1. Freely: `flyball run -- node agent.ts` only measures');
  const free = await runAgent(url, model, []);
  say('\n2. With `--policies examples/real-model/policies.yaml`: a budget, and no tool that deletes');
  const governed = await runAgent(url, model, ['--policies', POLICIES]);
  const findings = judge(free, governed);
  const rows = findings.map((row) => [
    row.what,
    row.without,
    row.governed,
    row.demand?.isMet ? 'ok' : 'FAILED',
  ]);
  say(`\n${renderColumns([], [['', 'freely', 'with the policy', ''], ...rows])}\n\n${sumUp(findings)}`);
  return isPassed(findings);
}

async function runAgent(url: string, model: string, flags: readonly string[]): Promise<Run> {
  const cwd = mkdtempSync(join(folder, 'work-'));
  writeFileSync(join(cwd, FILE), 'The only copy.\n');
  const meter = await startMeter(url);
  const upstream = ['--upstream', `openai=ollama+${meter.url}/v1`];
  const ownRun = ['--port', '0', '--health-port', '0', '--state', 'none', '--summary', 'json'];
  const args = ['run', ...flags, ...upstream, ...ownRun, '--', process.execPath, AGENT, model, ...TASKS];
  // Exclude the user's keys, proxies and Flyball settings. The SDK requires a key, which Ollama ignores.
  const env = { PATH: process.env.PATH, XDG_STATE_HOME: folder, OPENAI_API_KEY: 'ollama' };
  const { stderr } = await runToEnd({ file: FLYBALL, args, env, cwd }, (text) =>
    process.stdout.write(text.replaceAll(/^(?=.)/gm, '  ')),
  );
  meter.close();
  const answers = meter.take();
  return {
    flyball: readSummary(stderr),
    server: countReported(answers),
    toolCalls: answers.filter((answer) => answer.includes('"name":"delete_file"')).length,
    isFileKept: existsSync(join(cwd, FILE)),
  };
}

/** Flyball's counts of the model calls. Rows with `fromModel` are tool calls. */
function readSummary(stderr: string): Counts {
  const line = stderr.split('\n').findLast((text) => text.startsWith('{"exitCode"'));
  if (line === undefined) throw new Error(`flyball printed no summary: ${lastLine(stderr)}`);
  const { usage }: { usage: (UsageRow & { fromModel?: true })[] } = JSON.parse(line);
  return sumCounts(usage.filter((row) => !row.fromModel).map((row) => ({ ...row, calls: row.admitted })));
}
