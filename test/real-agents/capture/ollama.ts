// Ollama's own API at its default address, with one model that follows a script.

import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import type { Block } from '../../../examples/provider/script/script.ts';
import type { ReceivedRequest } from '../../cli/capture/internet.ts';

export const OLLAMA_MODEL = 'llama3.2:latest';

const DOCUMENTS: Readonly<Record<string, object>> = {
  '/api/tags': { models: [{ name: OLLAMA_MODEL, model: OLLAMA_MODEL }] },
  '/api/show': { capabilities: ['completion', 'tools'], model_info: { 'llama.context_length': 131_072 } },
};

/** `calls` has the token counts of each completed chat. */
export async function startOllama(answer: (hasTools: boolean) => readonly Block[]) {
  const calls: { readonly input: number; readonly output: number }[] = [];
  const requests: ReceivedRequest[] = [];
  const chat = (body: string): object => {
    const blocks = answer(JSON.parse(body).tools?.length > 0);
    const tokens = { input: Math.ceil(body.length / 4), output: 7 * blocks.length };
    calls.push(tokens);
    const message = {
      role: 'assistant',
      content: blocks.map((block) => (block.kind === 'text' ? block.text : '')).join(''),
      tool_calls: blocks.flatMap((block) =>
        block.kind === 'call' ? { function: { name: block.name, arguments: block.args } } : [],
      ),
    };
    const usage = { prompt_eval_count: tokens.input, eval_count: tokens.output };
    return { model: OLLAMA_MODEL, message, done: true, done_reason: 'stop', ...usage };
  };
  const server = createServer(async (request, response) => {
    const body = await text(request);
    const { method = '', url, headers } = request;
    requests.push({ method, url: `ollama${url}`, headers, body: Buffer.from(body) });
    const json = request.url === '/api/chat' ? chat(body) : DOCUMENTS[request.url ?? ''];
    const isStream = request.url === '/api/chat' && JSON.parse(body).stream !== false;
    response.writeHead(json ? 200 : 404, { 'content-type': `application/${isStream ? 'x-ndjson' : 'json'}` });
    response.end(`${JSON.stringify(json ?? { error: 'not found' })}\n`);
  });
  await once(server.listen(11434, '127.0.0.1'), 'listening');
  return {
    calls,
    requests,
    close: async (): Promise<void> => {
      server.closeAllConnections();
      await once(server.close(), 'close');
    },
  };
}
