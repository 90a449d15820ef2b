// The types of tools and of response parts in each model API, read from the declarations of its official SDK.

import { readdirSync, readFileSync } from 'node:fs';
import * as anthropic from '../sidecar/protocol/anthropic/messages/tool-types.ts';
import * as converse from '../sidecar/protocol/bedrock/converse/tools/tool-types.ts';
import * as gemini from '../sidecar/protocol/gemini/generate/tools/tool-types.ts';
import * as chat from '../sidecar/protocol/openai/chat/tools/tool-types.ts';
import * as responses from '../sidecar/protocol/openai/responses/tool-types.ts';
import type { Classifier } from '../sidecar/protocol/tool-calls/tool-types.ts';
import * as aiSdk from '../sidecar/protocol/vercel/language-model/tools/tool-types.ts';

/** The types that an SDK declares in one place of an API, and the classifier that must know them. */
export type DeclaredTypes = {
  readonly name: string;
  readonly runnerOf: Classifier;
  /**
   * Returns the declared types.
   *
   * @throws If the SDK no longer declares them in the expected way.
   */
  readonly types: () => readonly string[];
};

const PACKAGES = new URL('../node_modules/', import.meta.url);

export const MESSAGES = '@anthropic-ai/sdk/resources/messages/messages.d.ts';
export const BETA_MESSAGES = '@anthropic-ai/sdk/resources/beta/messages/messages.d.ts';
export const RESPONSES = 'openai/resources/responses/responses.d.ts';
export const BETA_RESPONSES = 'openai/resources/beta/responses/responses.d.ts';
export const REALTIME = 'openai/resources/realtime/realtime.d.ts';
export const CHAT = 'openai/resources/chat/completions/completions.d.ts';
export const GROQ = 'groq-sdk/resources/chat/completions.d.ts';
export const GOOGLE = '@google/genai/dist/genai.d.ts';
export const BEDROCK = '@aws-sdk/client-bedrock-runtime/dist-types/models/';

/** Declarations without their comments. `path` is a file, or a directory that ends with a slash. */
export function readDeclarations(path: string): string {
  if (path.endsWith('/'))
    return readdirSync(new URL(path, PACKAGES))
      .map((name) => readDeclarations(path + name))
      .join('\n');
  return readFileSync(new URL(path, PACKAGES), 'utf8').replaceAll(/\/\*\*[\s\S]*?\*\/|\r/g, '');
}

/** The members of an interface or namespace at the top level of `code`, without their indentation. */
function bodyOf(code: string, kind: 'interface' | 'namespace', name: string): string {
  const [outer = '', ...inner] = name.split('.');
  if (inner.length > 0) return bodyOf(bodyOf(code, 'namespace', outer), kind, inner.join('.'));
  const body = new RegExp(`^(?:export )?(?:declare )?${kind} ${name}\\b.*\\{\\n([\\s\\S]*?)^\\}`, 'm').exec(
    code,
  )?.[1];
  if (body === undefined)
    throw new Error(`${kind} ${name} not found in the SDK: update scripts/sdk-tool-types.ts`);
  return body.replaceAll(/^ {4}/gm, '');
}

/** The interfaces of a union; the name itself if it is not a union. */
function membersOf(code: string, name: string): string[] {
  const union = new RegExp(`^export type ${name} = (.*);`, 'm').exec(code)?.[1];
  return union?.split(' | ').flatMap((member) => membersOf(code, member)) ?? [name];
}

/** The values of `type` in a union, as Stainless declares it. */
function typesOf(path: string, union: string): string[] {
  const code = readDeclarations(path);
  return membersOf(code, union).flatMap((member) => {
    const base = new RegExp(`^export interface ${member} extends (\\w+)`, 'm').exec(code)?.[1];
    const body = [member, base ?? []].flat().map((name) => bodyOf(code, 'interface', name));
    const types = /^type\??: (.*)/m.exec(body.join(''))?.[1]?.match(/(?<=')[^' ]+(?=')/g);
    if (!types) throw new Error(`${member} has no type in the SDK: update scripts/sdk-tool-types.ts`);
    return types;
  });
}

function fieldsOf(code: string, name: string): string[] {
  return bodyOf(code, 'interface', name).match(/^\w+(?=\??:)/gm) ?? [];
}

/** Returns the fields of a Bedrock union. Each member of a Smithy union declares the fields of all members. */
function bedrockFieldsOf(union: string): string[] {
  const code = readDeclarations(BEDROCK);
  return fieldsOf(code, membersOf(code, union)[0] ?? union);
}

export const SDK_TOOL_TYPES: readonly DeclaredTypes[] = [
  {
    name: 'Anthropic messages: tools',
    runnerOf: anthropic.runnerOfTool,
    types: () => [...typesOf(MESSAGES, 'ToolUnion'), ...typesOf(BETA_MESSAGES, 'BetaToolUnion')],
  },
  {
    name: 'Anthropic messages: content blocks',
    runnerOf: anthropic.runnerOfBlock,
    types: () => [...typesOf(MESSAGES, 'ContentBlock'), ...typesOf(BETA_MESSAGES, 'BetaContentBlock')],
  },
  {
    name: 'OpenAI responses and realtime: tools',
    runnerOf: responses.runnerOfTool,
    types: () => [
      ...typesOf(RESPONSES, 'Tool'),
      ...typesOf(RESPONSES, 'ToolDefinition'),
      ...typesOf(BETA_RESPONSES, 'BetaTool'),
      ...typesOf(REALTIME, 'RealtimeToolsConfigUnion'),
    ],
  },
  {
    name: 'OpenAI responses and realtime: output items',
    runnerOf: responses.runnerOfItem,
    types: () => [
      ...typesOf(RESPONSES, 'ResponseOutputItem'),
      ...typesOf(BETA_RESPONSES, 'BetaResponseOutputItem'),
      ...typesOf(REALTIME, 'ConversationItem'),
    ],
  },
  {
    name: 'Chat completions: tools',
    runnerOf: chat.runnerOfTool,
    types: () => [...typesOf(CHAT, 'ChatCompletionTool'), ...typesOf(GROQ, 'ChatCompletionTool')],
  },
  {
    name: 'Chat completions: tool calls',
    runnerOf: chat.runnerOfCall,
    types: () => [
      ...typesOf(CHAT, 'ChatCompletionMessageToolCall'),
      ...typesOf(GROQ, 'ChatCompletionMessageToolCall'),
    ],
  },
  {
    name: 'Gemini: tools',
    runnerOf: gemini.runnerOfTool,
    types: () => fieldsOf(readDeclarations(GOOGLE), 'Tool'),
  },
  {
    name: 'Gemini: parts',
    runnerOf: gemini.runnerOfPart,
    types: () => fieldsOf(readDeclarations(GOOGLE), 'Part'),
  },
  { name: 'Bedrock converse: tools', runnerOf: converse.runnerOfTool, types: () => bedrockFieldsOf('Tool') },
  {
    name: 'Bedrock converse: content blocks',
    runnerOf: converse.runnerOfBlock,
    types: () => [...bedrockFieldsOf('ContentBlock'), ...bedrockFieldsOf('ContentBlockStart')],
  },
  {
    name: 'AI SDK: provider-defined tools',
    runnerOf: aiSdk.runnerOfTool,
    types: () =>
      ['anthropic', 'openai', 'gateway'].flatMap(
        (maker) =>
          readDeclarations(`@ai-sdk/${maker}/dist/index.js`).match(
            new RegExp(`(?<=id: ")${maker}\\.\\w+`, 'g'),
          ) ?? [],
      ),
  },
  {
    name: 'AI SDK: parts',
    runnerOf: aiSdk.runnerOfPart,
    types: () =>
      readDeclarations('@ai-sdk/provider/dist/index.d.ts').match(
        /(?<=type: ['"])tool-(?!approval-response)[\w-]+/g,
      ) ?? [],
  },
];

/** The actions of each of Anthropic's toolsets that the agent runs, by the type of the toolset. */
export function readToolsets(): ReadonlyMap<string, readonly string[]> {
  const code = readDeclarations(BETA_MESSAGES);
  const toolsets = new Map<string, readonly string[]>();
  for (const member of membersOf(code, 'BetaToolUnion')) {
    const body = bodyOf(code, 'interface', member);
    const type = /^type: '(\w+_toolset_\d+)'/m.exec(body)?.[1];
    if (type !== undefined)
      toolsets.set(type, fieldsOf(code, /^configs\?: (\w+)/m.exec(body)?.[1] ?? member));
  }
  return toolsets;
}
