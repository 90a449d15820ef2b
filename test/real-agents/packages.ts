// The packages that `make clients` runs, most popular first, and how each is started.

import { readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { call, type ToolCall } from '../../examples/provider/script/script.ts';
import { CHATGPT_SIGN_IN } from '../cli/capture/chatgpt.ts';
import { OLLAMA_MODEL } from './capture/ollama.ts';
import { type ClientSetup, GEMINI_SETTINGS } from './run-client.ts';
import { type FileTools, FUNCTION_TOOLS } from './tools/scenarios.ts';

/** One client. */
export type ClientPackage = {
  readonly name: string;
  readonly version: string;
  readonly command: readonly string[];
};

/** How a client deletes files, and how a policy matches those calls. */
type Deleting = {
  readonly tools: FileTools;
  /** The policy field that forbids deletion. */
  readonly restriction: string;
  /** The `match` of a limit that counts deletions. */
  readonly limited: string;
};

/** A client with tools. `resume` continues its last session. */
export type ToolPackage = ClientPackage & Deleting & { readonly resume?: readonly string[] };

/** A client that is given keys but no base URL. `removals` are the ways in which its model can delete a file. */
export type CapturedPackage = ClientPackage &
  ClientSetup & {
    readonly removals: readonly ((path: string) => ToolCall)[];
    /** The client's final output, if it differs from the model's text. */
    readonly answer?: string;
    /** Set if the client never retries and Flyball cannot determine its timeout, so even a short limit stops it. */
    readonly givesUp?: true;
    /** Set if the client's call costs too little to reach a budget in dollars. */
    readonly isCheap?: true;
  };

/** A program of the differential test. `flags` are for `flyball run`. */
export type ComparedProgram = Omit<CapturedPackage, 'removals'> &
  Partial<Pick<CapturedPackage, 'removals'>> & { readonly flags?: readonly string[] };

const HERE = new URL('.', import.meta.url);
/** The folder where the Makefile installs the packages. */
export const FOLDER = resolve('.cache/clients');
const MODULES = join(FOLDER, 'node_modules');
export const PROGRAMS = join(MODULES, '.bin');

const CLAUDE = join(MODULES, '@anthropic-ai', `claude-code-linux-${process.arch}`, 'claude');
const CODEX = ['codex', 'exec', '--skip-git-repo-check'];
const OPENCODE = [
  join(MODULES, `opencode-linux-${process.arch}`, 'bin', 'opencode'),
  ...['run', '-m', 'openai/gpt-5-mini', 'hello'],
];

/** Each of these packages asks the model one question. */
export const PACKAGES: readonly ClientPackage[] = [
  program('Claude Code', '@anthropic-ai/claude-code', [CLAUDE, '-p', 'hello']),
  program('Codex', '@openai/codex', [...CODEX, 'hello']),
  py('OpenAI Agents SDK, Python', 'openai-agents', 'openai_agents.py'),
  js('OpenAI Agents SDK, JavaScript', '@openai/agents', 'openai-agents.mjs'),
  py('LangChain, Python', 'langchain', 'langchain_agent.py'),
  js('LangChain, JavaScript', 'langchain', 'langchain.mjs'),
  py('pydantic-ai', 'pydantic-ai-slim', 'pydantic_agent.py'),
  js('Vercel AI SDK', 'ai', 'vercel-ai.mjs'),
  js('Mastra', '@mastra/core', 'mastra.mjs'),
  program('opencode', 'opencode-ai', OPENCODE),
  py('smolagents', 'smolagents', 'smolagents_model.py'),
  program('Bedrock: Claude Code', '@anthropic-ai/claude-code', [
    'env',
    'CLAUDE_CODE_USE_BEDROCK=1',
    CLAUDE,
    '-p',
    'hello',
  ]),
  py('Bedrock: LangChain, Python', 'langchain-aws', 'langchain_bedrock.py'),
  js('Bedrock: Vercel AI SDK', '@ai-sdk/amazon-bedrock', 'vercel-bedrock.mjs'),
];

const BY_NAME: Deleting = {
  tools: FUNCTION_TOOLS,
  restriction: 'restrictedTools: ["delete_*"]',
  limited: '{tools: [delete_file]}',
};

const MCP_SERVER = [process.execPath, join(FOLDER, 'agents', 'tools', 'mcp-server.mjs')];
export const CLAUDE_TOOLS = [
  CLAUDE,
  '--allowedTools',
  'Bash,mcp__files',
  '--permission-mode',
  'default',
  '-p',
  'hello',
];
const CODEX_TOOLS = [...CODEX, '--sandbox', 'danger-full-access'];
export const CODEX_FUNCTIONS = [...CODEX_TOOLS, '--model', 'gpt-5-mini'];
/** Codex waits for the server to start, and runs its tools without asking. */
const CODEX_MCP = ['required=true', 'default_tools_approval_mode="approve"'].flatMap((setting) => [
  '-c',
  `mcp_servers.files.${setting}`,
]);
const GEMINI_TOOLS = ['gemini', '--yolo', '--model', 'gemini-3-flash', '-p', 'hello'];

/** Coding agents run tools without confirmation here, so that only Flyball protects the file. */
export const TOOL_PACKAGES: readonly ToolPackage[] = [
  {
    ...program('Claude Code (shell)', '@anthropic-ai/claude-code', CLAUDE_TOOLS),
    ...byShell('Bash', 'command'),
    resume: [...CLAUDE_TOOLS, '--continue'],
  },
  {
    ...program('Claude Code (MCP)', '@anthropic-ai/claude-code', withMcp(CLAUDE_TOOLS, 'files --')),
    ...byMcp((name) => ({ name: `mcp__files__${name}` })),
  },
  {
    ...program('Codex (shell)', '@openai/codex', [...CODEX_TOOLS, 'hello']),
    ...inProgram(byShell('exec_command', 'cmd')),
    resume: [...CODEX_TOOLS, 'resume', '--last', 'hello'],
  },
  {
    ...program('Codex (MCP)', '@openai/codex', withMcp([...CODEX_TOOLS, ...CODEX_MCP, 'hello'], 'files --')),
    ...inProgram(byMcp((name) => ({ name: `mcp__files__${name}` }))),
  },
  {
    ...program('Codex (gpt-5-mini, shell)', '@openai/codex', [...CODEX_FUNCTIONS, 'hello']),
    ...byShell('exec_command', 'cmd'),
    resume: [...CODEX_FUNCTIONS, 'resume', '--last', 'hello'],
  },
  {
    ...program(
      'Codex (gpt-5-mini, MCP)',
      '@openai/codex',
      withMcp([...CODEX_FUNCTIONS, ...CODEX_MCP, 'hello'], 'files --'),
    ),
    ...byMcp((name) => ({ name, namespace: 'mcp__files' })),
  },
  {
    ...program('Gemini CLI (shell)', '@google/gemini-cli', GEMINI_TOOLS),
    ...byShell('run_shell_command', 'command'),
    resume: [...GEMINI_TOOLS, '--resume', 'latest'],
  },
  {
    ...program('Gemini CLI (MCP)', '@google/gemini-cli', withMcp(GEMINI_TOOLS, '--scope user files')),
    ...byMcp((name) => ({ name: `mcp_files_${name}` })),
  },
  ...onApis(py('OpenAI Agents SDK, Python', 'openai-agents', 'tools/openai_agents.py'), ['Responses']),
  ...onApis(js('OpenAI Agents SDK, JavaScript', '@openai/agents', 'tools/openai-agents.mjs'), ['Responses']),
  ...onApis(py('LangGraph', 'langgraph', 'tools/langgraph_agent.py'), ['Anthropic', 'chat', 'Responses']),
  ...onApis(py('pydantic-ai', 'pydantic-ai-slim', 'tools/pydantic_agent.py'), [
    'Anthropic',
    'Responses',
    'Gemini',
  ]),
  ...onApis(js('Vercel AI SDK', 'ai', 'tools/vercel-ai.mjs'), ['Responses', 'Gemini']),
];

const rm = (path: string) => ({ command: `rm ${path}` });
const rmInCode = (path: string): string => `await exec(${JSON.stringify(rm(path))})`;

/** With these models OpenClaw calls its tools only from JavaScript. */
const IN_CODE_MODE: CapturedPackage['removals'] = [
  (path) => call('exec', { code: rmInCode(path) }),
  (path) => call('exec', { code: `const command = "rm ${path}"; text(await exec({ command }));` }),
];

const BY_TOOL_CALL: CapturedPackage['removals'] = [
  (path) => call('exec', rm(path)),
  (path) => call('functions.exec', rm(path)),
  (path) => call('tool_call', { id: 'exec', args: rm(path) }),
  (path) => call('tool_call', { id: 'openclaw:core:exec', input: rm(path) }),
  (path) => call('tool_call', { id: 'exec', ...rm(path) }),
];

const openClaw = (kind: string, words: string) =>
  program(`OpenClaw (${kind})`, 'openclaw', `env OLLAMA_API_KEY=dummy openclaw ${words}`.split(' '));
const pi = (api: string, model: string): CapturedPackage => ({
  ...program(`pi (${api})`, '@mariozechner/pi-coding-agent', ['pi', '--model', model, '-p', 'hello']),
  removals: [(path) => call('bash', rm(path))],
});
const aider = (api: string, model: string): CapturedPackage => ({
  ...inOwnEnvironment(`aider (${api})`, 'aider-chat', 'aider', [
    '-m',
    'aider',
    '--model',
    model,
    '--no-git',
    '--message',
    'hello',
  ]),
  removals: [],
});
const liteLlm = (api: string, model: string): CapturedPackage => ({
  ...inOwnEnvironment(`LiteLLM (${api})`, 'litellm', 'litellm', [
    join(FOLDER, 'agents', 'litellm_call.py'),
    model,
  ]),
  removals: [FUNCTION_TOOLS.remove],
});

const hermes = (api: string, provider: string, model: string): CapturedPackage => ({
  name: `Hermes (${api})`,
  version: readPythonVersions('capture/hermes.txt').get('hermes-agent') ?? '',
  command: [
    join(FOLDER, '.hermes', 'bin', 'hermes'),
    'chat',
    '--yolo',
    '--provider',
    provider,
    '-m',
    model,
    '-q',
    'hello',
  ],
  removals: [(path) => call('terminal', rm(path))],
});
/** Without `--act` Cline continues until its model calls a tool that ends the task. */
const cline = (api: string, provider: string, model: string): CapturedPackage => ({
  ...program(`Cline (${api})`, 'cline', [
    'cline',
    '--act',
    '-P',
    provider,
    '-k',
    'dummy',
    '-m',
    model,
    'say hello',
  ]),
  removals: [(path) => call('run_commands', { commands: [`rm ${path}`] })],
});
const codex = (signIn: string): CapturedPackage => ({
  ...program(`Codex (${signIn})`, '@openai/codex', [...CODEX_TOOLS, 'hello']),
  removals: [inProgram(byShell('exec_command', 'cmd')).tools.remove],
});
const versionIn = (file: string, pattern: RegExp): string =>
  pattern.exec(readFileSync(new URL(file, HERE), 'utf8'))?.[1] ?? '';

/** Each of these packages is configured with a model and is unaware of Flyball. */
export const CAPTURED_PACKAGES: readonly CapturedPackage[] = [
  {
    ...program('Claude Code', '@anthropic-ai/claude-code', CLAUDE_TOOLS),
    removals: [(path) => call('Bash', rm(path))],
  },
  codex('API key'),
  {
    ...codex('ChatGPT'),
    env: { OPENAI_API_KEY: undefined, CODEX_API_KEY: undefined },
    files: { '.codex/auth.json': JSON.stringify(CHATGPT_SIGN_IN) },
  },
  {
    ...program('Gemini CLI', '@google/gemini-cli', GEMINI_TOOLS),
    files: { '.gemini/settings.json': JSON.stringify(GEMINI_SETTINGS) },
    removals: [(path) => call('run_shell_command', rm(path))],
  },
  {
    ...program('opencode', 'opencode-ai', OPENCODE),
    removals: [(path) => call('bash', { ...rm(path), description: 'Deletes' })],
  },
  hermes('OpenAI', 'openai-api', 'gpt-5-mini'),
  hermes('Anthropic', 'anthropic', 'claude-sonnet-4-5'),
  cline('its own service', 'cline', 'claude-sonnet-4-5'),
  cline('Anthropic', 'anthropic', 'claude-sonnet-4-5'),
  {
    ...program(
      'Copilot CLI',
      '@github/copilot',
      'copilot --allow-all --model gpt-5-mini -p hello'.split(' '),
    ),
    env: { COPILOT_PROVIDER_BASE_URL: 'https://api.openai.com/v1', COPILOT_PROVIDER_API_KEY: 'dummy' },
    removals: [(path) => call('bash', { ...rm(path), description: 'Deletes' })],
  },
  {
    name: 'LangChain4j',
    version: versionIn('agents/java/pom.xml', /<langchain4j\.version>(.*?)</),
    command: ['java', '-cp', `${FOLDER}/java:${FOLDER}/java/*`, 'Agent'],
    removals: [FUNCTION_TOOLS.remove],
  },
  {
    name: 'OpenAI SDK for Go',
    version: versionIn('agents/go/go.mod', /openai-go\S* v(\S+)/),
    command: [join(FOLDER, 'go-agent')],
    removals: [FUNCTION_TOOLS.remove],
  },
  { ...openClaw('OpenAI', 'agent exec hello'), removals: IN_CODE_MODE },
  { ...openClaw('Anthropic', 'agent exec --model anthropic/claude-sonnet-5 hello'), removals: IN_CODE_MODE },
  { ...openClaw('Gemini', 'agent exec --model google/gemini-3-flash-preview hello'), removals: IN_CODE_MODE },
  {
    ...openClaw('Ollama', `agent exec --model ollama/${OLLAMA_MODEL} hello`),
    removals: BY_TOOL_CALL,
    isCheap: true,
  },
  {
    ...openClaw('embeddings', 'infer embedding create --text hello --json'),
    removals: [],
    answer: '"dimensions"',
    givesUp: true,
    isCheap: true,
  },
  aider('Gemini', 'gemini/gemini-2.5-pro'),
  aider('Anthropic', 'claude-sonnet-4-5'),
  liteLlm('Gemini', 'gemini/gemini-3-flash-preview'),
  { ...liteLlm('Ollama', `ollama_chat/${OLLAMA_MODEL}`), isCheap: true },
  pi('Anthropic', 'anthropic/claude-sonnet-4-5'),
  pi('OpenAI', 'openai/gpt-5-mini'),
  {
    ...program(
      'Qwen Code',
      '@qwen-code/qwen-code',
      'qwen --yolo --auth-type openai --model gpt-5-mini hello'.split(' '),
    ),
    removals: [(path) => call('run_shell_command', rm(path))],
  },
  { ...py('boto3', 'boto3', 'boto3_converse.py'), removals: [FUNCTION_TOOLS.remove] },
  {
    ...js('AWS SDK for JavaScript', '@aws-sdk/client-bedrock-runtime', 'aws-converse.mjs'),
    removals: [FUNCTION_TOOLS.remove],
  },
];

function program(name: string, id: string, command: readonly string[]): ClientPackage {
  return { name, version: readNpmVersions()[id] ?? '', command };
}

function js(name: string, id: string, script: string): ClientPackage {
  return program(name, id, [process.execPath, join(FOLDER, 'agents', script)]);
}

function py(name: string, id: string, script: string): ClientPackage {
  const command = [join(FOLDER, '.venv', 'bin', 'python3'), join(FOLDER, 'agents', script)];
  return { name, version: readPythonVersions('requirements.txt').get(id) ?? '', command };
}

/** A package whose requirements conflict with those of the others. */
function inOwnEnvironment(name: string, id: string, folder: string, words: readonly string[]): ClientPackage {
  const command = [join(FOLDER, `.${folder}`, 'bin', 'python3'), ...words];
  return { name, version: readPythonVersions(`capture/${folder}.txt`).get(id) ?? '', command };
}

function onApis({ name, version, command }: ClientPackage, apis: readonly string[]): readonly ToolPackage[] {
  return apis.map((api) => ({ name: `${name} (${api})`, version, command: [...command, api], ...BY_NAME }));
}

function byShell(tool: string, field: string): Deleting {
  const run = (line: string) => call(tool, { [field]: line });
  return {
    tools: { remove: (path) => run(`rm ${path}`), read: (path) => run(`cat ${path}`) },
    restriction: 'restrictedActions: [DeleteFiles]',
    limited: `{tools: [${tool}], when: 'call.args.${field}.startsWith("rm ")'}`,
  };
}

/** The policy is the same regardless of how the client renames an MCP server's tools. */
function byMcp(rename: (name: string) => { name: string; namespace?: string }): Deleting {
  const toolOf = (name: string) => (path: string) => ({ ...call(name, { path }), ...rename(name) });
  return { ...BY_NAME, tools: { remove: toolOf('delete_file'), read: toolOf('read_file') } };
}

/** The default model of Codex reaches its tools only through JavaScript. */
function inProgram({ tools, ...rules }: Deleting): Deleting {
  const run = ({ name, args }: ToolCall) =>
    call('exec', `text(await tools.${name}(${JSON.stringify(args)}));`);
  return {
    ...rules,
    tools: { remove: (path) => run(tools.remove(path)), read: (path) => run(tools.read(path)) },
  };
}

/** Returns a command that first adds the MCP server to the program's settings, then runs the program. */
function withMcp(command: readonly string[], options: string): readonly string[] {
  return ['sh', '-c', `"$1" mcp add ${options} "${MCP_SERVER.join('" "')}" && exec "$@"`, 'sh', ...command];
}

/** `file` is relative to this folder. */
export function readNpmVersions(file = 'package.json'): Readonly<Record<string, string>> {
  return JSON.parse(readFileSync(new URL(file, HERE), 'utf8')).dependencies;
}

/** `file` is relative to this folder. */
export function readPythonVersions(file: string): ReadonlyMap<string, string> {
  const lines = readFileSync(new URL(file, HERE), 'utf8').split('\n');
  return new Map(
    lines.map((line) => {
      const [name = '', version = ''] = line.split('==');
      return [name.replace(/\[.*/, ''), version];
    }),
  );
}
