// The file tools as an MCP server over stdio. Flyball does not proxy this server, so it sees only the model's tool
// calls.
import { createInterface } from 'node:readline';
import { fileTools, schema } from './file-tools.mjs';

const methods = {
  initialize: ({ protocolVersion }) => ({
    protocolVersion,
    capabilities: { tools: {} },
    serverInfo: { name: 'files', version: '1' },
  }),
  'tools/list': () => ({ tools: fileTools.map((tool) => ({ ...tool, inputSchema: schema.toJSONSchema() })) }),
  'tools/call': async ({ name, arguments: args }) => ({
    content: [{ type: 'text', text: await fileTools.find((tool) => tool.name === name).execute(args) }],
  }),
};

for await (const line of createInterface({ input: process.stdin })) {
  const { id, method, params } = JSON.parse(line);
  if (id === undefined) continue;
  const answer =
    method in methods
      ? { result: await methods[method](params) }
      : { error: { code: -32601, message: 'Method not found' } };
  process.stdout.write(`${JSON.stringify({ jsonrpc: '2.0', id, ...answer })}\n`);
}
