// Records the requests of real agents whose model makes them read one source file after another.

import { readdirSync, readFileSync } from 'node:fs';
import { call, type Script, say, type ToolCall, think } from '../../../examples/provider/script/script.ts';
import { startInternet } from '../../cli/capture/internet.ts';
import { CLAUDE_TOOLS, CODEX_FUNCTIONS, PROGRAMS } from '../packages.ts';
import { createHome, runInHome } from '../run-client.ts';

export type Agent = {
  readonly name: string;
  readonly command: readonly string[];
  /** The path of its model calls at a sidecar. */
  readonly path: string;
  run(line: string): ToolCall;
};

const MESSAGES = '/anthropic/v1/messages';
const TURNS = 30;
const SOURCES = 'sidecar/front-ends/http';

/** With its own provider Codex uses a WebSocket, over which it does not resend history. */
const OVER_HTTP = [
  'model_provider="http"',
  'model_providers.http={name="http",base_url="https://api.openai.com/v1",env_key="OPENAI_API_KEY"}',
].flatMap((setting) => ['-c', setting]);

const openClaw = (api: string, model: string, path: string): Agent => ({
  path,
  name: `OpenClaw (${api})`,
  command: ['openclaw', 'agent', 'exec', '--model', model, 'hello'],
  run: (command) => call('exec', { code: `text(await exec(${JSON.stringify({ command })}));` }),
});

export const AGENTS: readonly Agent[] = [
  { name: 'Claude Code', command: CLAUDE_TOOLS, path: MESSAGES, run: (command) => call('Bash', { command }) },
  {
    name: 'Codex',
    command: [...CODEX_FUNCTIONS, ...OVER_HTTP, 'hello'],
    path: '/openai/v1/responses',
    run: (cmd) => call('exec_command', { cmd }),
  },
  openClaw('Anthropic', 'anthropic/claude-sonnet-5', MESSAGES),
  openClaw(
    'Gemini',
    'google/gemini-3-flash-preview',
    '/gemini/v1beta/models/gemini-3-flash-preview:generateContent',
  ),
];

/** Must run in the namespace of test/cli/capture/namespace.ts. */
export async function record({ command, run }: Agent): Promise<Buffer[]> {
  const files = readdirSync(SOURCES).slice(0, TURNS);
  const requests: Buffer[] = [];
  let turn = 0;
  const script: Script = ({ tools }) => {
    const file = tools.length === 0 ? undefined : files[turn++];
    return file === undefined ? [say('Done.')] : [think(`Next is ${file}.`), run(`cat ${file}`)];
  };
  const internet = await startInternet({
    isInNamespace: true,
    script,
    behaviour: ({ method, body }) => {
      if (method === 'POST') requests.push(body);
      return {};
    },
  });
  const home = createHome('', internet.provider);
  try {
    for (const file of files) home.write(file, readFileSync(`${SOURCES}/${file}`, 'utf8'));
    const { text } = await runInHome(command, home, { ...internet, path: PROGRAMS });
    if (turn <= TURNS) throw new Error(`${command[0]} ended after ${turn} turns: ${text.slice(-2_000)}`);
    return requests;
  } finally {
    home.remove();
    await internet.close();
  }
}
