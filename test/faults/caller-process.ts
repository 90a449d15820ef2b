// Makes calls from one test machine. Reads one request per input line and writes one response per output line. See
// caller.ts.

import { Agent, request } from 'node:http';
import { createInterface } from 'node:readline';
import type { Asked } from './caller.ts';

const agent = new Agent({ keepAlive: true });

for await (const line of createInterface({ input: process.stdin })) {
  const { id, url, headers }: Asked = JSON.parse(line);
  const sentUs = process.hrtime.bigint() / 1_000n;
  const answer = (status: number, reason = ''): void => {
    process.stdout.write(`${JSON.stringify({ id, status, reason })}\n`);
  };
  // The provider records the API key, so the key carries the send time of the call.
  const call = request(url, { agent, headers: { ...headers, authorization: `Bearer ${sentUs}` } });
  call.on('response', (response) => {
    response.resume();
    response.on('end', () => answer(response.statusCode ?? 0, String(response.headers['flyball-reason'])));
  });
  call.on('error', () => answer(0));
  call.end();
}
