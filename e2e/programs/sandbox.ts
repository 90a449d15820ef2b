// A sandbox that waits for work: `GET /N` on port 8888 makes N model calls, and responds with their statuses.

import { createServer } from 'node:http';

const BODY = '{"model":"gpt-4o","max_tokens":8,"messages":[{"role":"user","content":"What next?"}]}';

async function call(): Promise<number> {
  const response = await fetch(`${process.env.OPENAI_BASE_URL}/chat/completions`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: BODY,
  });
  await response.text();
  return response.status;
}

createServer(async (request, response) => {
  const statuses: number[] = [];
  while (statuses.length < Number(request.url?.slice(1))) statuses.push(await call());
  response.end(statuses.join(' '));
}).listen(8888);
process.on('SIGTERM', () => process.exit());
