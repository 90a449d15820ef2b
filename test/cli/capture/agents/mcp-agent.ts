// The official MCP client signs in at a hosted server, by its real URL, and calls two tools. Prints their results.

import { ClientCredentialsProvider } from '@modelcontextprotocol/sdk/client/auth-extensions.js';
import { Client } from '@modelcontextprotocol/sdk/client/index.js';
import { StreamableHTTPClientTransport } from '@modelcontextprotocol/sdk/client/streamableHttp.js';

const authProvider = new ClientCredentialsProvider({ clientId: 'agent', clientSecret: 'secret' });
const client = new Client({ name: 'agent', version: '1' });
await client.connect(
  new StreamableHTTPClientTransport(new URL('https://tools.test/mcp'), { authProvider }) as never,
);
const results = [];
for (const name of ['search', 'delete_all'])
  results.push(JSON.stringify(await client.callTool({ name, arguments: {} }).catch(String)));
await client.close();
process.stdout.write(JSON.stringify(results));
