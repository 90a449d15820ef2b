// Runs inside a namespace from namespace.ts. Starts the mock hosts, an Ollama and one `flyball run`, and prints what
// the hosts and the run recorded.

import { appendFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { json } from 'node:stream/consumers';
import { createProvider } from '../../../examples/provider/provider.ts';
import { createFolder } from '../../folder.ts';
import { startFlyball } from '../flyball.ts';
import { startInternet } from './internet.ts';

const ORIGIN = 'https://tools.test';
const METADATA = '/.well-known/oauth-protected-resource/mcp';

const DOCUMENTS: Readonly<Record<string, object>> = {
  [METADATA]: { resource: `${ORIGIN}/mcp`, authorization_servers: [ORIGIN] },
  '/.well-known/oauth-authorization-server': {
    issuer: ORIGIN,
    authorization_endpoint: `${ORIGIN}/authorize`,
    token_endpoint: `${ORIGIN}/token`,
    response_types_supported: ['code'],
  },
  '/token': { access_token: 'signed-in', token_type: 'Bearer' },
};

/** An MCP server that requires sign-in. */
async function tools(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const send = (body: object) =>
    response.writeHead(200, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  const document = DOCUMENTS[request.url ?? ''];
  if (document !== undefined) send(document);
  else if (request.headers.authorization !== 'Bearer signed-in')
    response.writeHead(401, { 'www-authenticate': `Bearer resource_metadata="${ORIGIN}${METADATA}"` }).end();
  else if (request.method !== 'POST') response.writeHead(405).end();
  else {
    const { id, params } = (await json(request)) as {
      id?: number;
      params: { name?: string; protocolVersion?: string };
    };
    const serverInfo = { name: 'crm', version: '1' };
    const content = [{ type: 'text', text: `ran ${params?.name}` }];
    const result = {
      protocolVersion: params?.protocolVersion,
      capabilities: { tools: {} },
      serverInfo,
      content,
    };
    if (id === undefined) response.writeHead(202).end();
    else send({ jsonrpc: '2.0', id, result });
  }
}

const { words, env } = JSON.parse(process.argv[2] ?? '');
const [internet, ollama] = await Promise.all([
  startInternet({ isInNamespace: true, tools }),
  createProvider({ port: 11434 }),
]);
const known = Object.entries<string>(env).map(([name, value]) => [
  name,
  value.replace('$CA', internet.caFile).replace('$PROXY', internet.proxyUrl),
]);
// The command can read Flyball's output so far from this file.
const folder = createFolder({ said: '' });
const running = startFlyball(words, { env: { ...Object.fromEntries(known), SAID: folder.pathOf('said') } });
running.process.stderr?.on('data', (text) => appendFileSync(folder.pathOf('said'), text));
const run = await running.finished.finally(folder.remove);
const served =
  internet.provider.meter.total().calls + internet.bedrock.calls.length + ollama.meter.total().calls;
await Promise.all([internet.close(), ollama.close()]);
process.stdout.write(JSON.stringify({ ...run, served, seen: internet.seen }));
