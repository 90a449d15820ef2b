// An MCP server built on the official TypeScript SDK. office.py is its equivalent on the Python SDK.

import { McpServer } from '@modelcontextprotocol/server';
import { z } from 'zod';

/** Creates the server. Its `history` tool lists the other tools that have run. */
export function createOffice(ran: string[]): McpServer {
  const server = new McpServer({ name: 'office', version: '1.0.0' });
  const schemas = {
    inputSchema: z.object({ to: z.string() }),
    outputSchema: z.object({ result: z.string() }),
  };
  for (const name of ['delete_file', 'send_email']) {
    server.registerTool(name, schemas, ({ to }) => {
      ran.push(`${name} ${to}`);
      return { content: [{ type: 'text', text: 'done' }], structuredContent: { result: 'done' } };
    });
  }
  server.registerTool('history', {}, () => ({ content: [{ type: 'text', text: ran.join(', ') }] }));
  server.registerResource('notes', 'office://notes', {}, ({ href }) => ({
    contents: [{ uri: href, text: '' }],
  }));
  return server;
}
