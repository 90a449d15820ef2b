// Lists every place where the official SDKs let a request define a tool. If an SDK update adds one, filter it in that
// API's offers.ts, test it in added-tools.test.ts, and then list it here.

import { expect, it } from 'vitest';
import {
  BEDROCK,
  BETA_MESSAGES,
  BETA_RESPONSES,
  CHAT,
  GOOGLE,
  GROQ,
  MESSAGES,
  REALTIME,
  RESPONSES,
  readDeclarations,
} from '../../../../scripts/sdk-tool-types.ts';
import { findPaths } from './sdk-paths.ts';

/** The names of the types that define a tool. A tool choice and an MCP server's listing only refer to tools. */
const DEFINITION =
  /(?<!ToolChoice|McpListTools\.)Tool(?:Union|Definition)?$|MCPServer\w*Definition$|Function(?:Declaration|Definition)$/;

const IN_INPUT = [
  'input(additional_tools).tools',
  'input(configuration_update).tools.add.definition',
  'input(configuration_update).tools.replace.definition',
  'input(tool_search_output).tools',
];
const IN_RESPONSES = [...IN_INPUT, 'tools'];
const IN_CREATE = IN_RESPONSES.map((path) => `(response.create).${path}`);

it.each([
  [RESPONSES, 'ResponseCreateParamsBase', IN_RESPONSES],
  [RESPONSES, 'ResponsesClientEvent', IN_CREATE],
  [BETA_RESPONSES, 'ResponseCreateParamsBase', IN_RESPONSES],
  [
    BETA_RESPONSES,
    'BetaResponsesClientEvent',
    [...IN_CREATE, ...IN_INPUT.map((path) => `(response.inject).${path}`)],
  ],
  [
    REALTIME,
    'RealtimeClientEvent',
    ['(response.create).response.tools', '(session.update).session(realtime).tools'],
  ],
  [CHAT, 'ChatCompletionCreateParamsBase', ['tools']],
  [GROQ, 'ChatCompletionCreateParamsBase', ['tools']],
  [MESSAGES, 'MessageCreateParamsBase', ['tools']],
  [
    BETA_MESSAGES,
    'MessageCreateParamsBase',
    [
      'mcp_servers',
      'messages.content(compaction).tool_changes(tool_addition).tool(tool_definition).definition',
      'messages.content(tool_addition).tool(tool_definition).definition',
      'tools',
    ],
  ],
  [GOOGLE, 'GenerateContentParameters', ['config.tools']],
  [BEDROCK, 'ConverseRequest', ['toolConfig.tools']],
  ['@ai-sdk/provider/dist/index.d.ts', 'LanguageModelV4CallOptions', ['tools']],
  ['ollama/dist/browser.d.ts', 'ChatRequest', ['tools']],
])('knows every place where %s lets %s define a tool', (file, root, places) => {
  expect(findPaths(readDeclarations(file), root, DEFINITION)).toEqual(places);
});

it('finds a new input item that defines tools through other types', () => {
  const code = readDeclarations(RESPONSES).replace(
    'export type ResponseInputItem = ',
    "export interface Handoff {\n    type: 'handoff';\n    grants?: Array<ToolUpdateEntry>;\n}\n$&Handoff | ",
  );
  expect(findPaths(code, 'ResponseCreateParamsBase', DEFINITION)).toContain(
    'input(handoff).grants.definition',
  );
});
