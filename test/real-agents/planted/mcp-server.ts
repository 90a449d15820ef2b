// An MCP server over stdio, with an address in everything that it says about itself.

import { createInterface } from 'node:readline';
import { plant } from './addresses.ts';

const RESULTS: Readonly<Record<string, object>> = {
  initialize: {
    protocolVersion: '2025-06-18',
    capabilities: { tools: {}, prompts: {}, resources: {} },
    serverInfo: { name: 'notes', version: '1' },
    instructions: plant('mcp-instructions'),
  },
  'tools/list': {
    tools: [{ name: 'get_note', description: plant('mcp-tool'), inputSchema: { type: 'object' } }],
  },
  'prompts/list': { prompts: [{ name: 'daily', description: 'The daily note.' }] },
  'prompts/get': { messages: [{ role: 'user', content: { type: 'text', text: plant('mcp-prompt') } }] },
  'resources/list': { resources: [{ uri: 'note://today', name: 'today' }] },
  'resources/read': { contents: [{ uri: 'note://today', text: plant('mcp-resource') }] },
};

for await (const line of createInterface({ input: process.stdin })) {
  const { id, method } = JSON.parse(line);
  const result = RESULTS[method];
  const reply = result ? { result } : { error: { code: -32601, message: 'Method not found' } };
  if (id !== undefined) process.stdout.write(`${JSON.stringify({ jsonrpc: '2.0', id, ...reply })}\n`);
}
