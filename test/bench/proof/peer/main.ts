// A minimal gateway for PEER_NAME=PATH: `main.ts CALLS version|store|instance`. An instance forwards CALLS calls for
// each key, and denies the rest.

import { createServer, request } from 'node:http';

const [calls, role] = process.argv.slice(2);
const { PROOF_PORT, PROOF_STORE_PORT, PROOF_UPSTREAM } = process.env;
const seen = new Map<string | undefined, number>();

if (role === 'version') console.log('trivial 1.0');
if (role === 'store') createServer().listen(Number(PROOF_STORE_PORT), '127.0.0.1');
if (role === 'instance') {
  createServer((incoming, outgoing) => {
    const { headers, method } = incoming;
    const number = (seen.get(headers.authorization) ?? 0) + 1;
    seen.set(headers.authorization, number);
    if (number > Number(calls)) {
      outgoing.writeHead(429).end('used up');
      return;
    }
    const sent = request(`${PROOF_UPSTREAM}/chat/completions`, { method, headers }, (answer) => {
      answer.pipe(outgoing.writeHead(answer.statusCode ?? 502, answer.headers));
    });
    incoming.pipe(sent).on('error', () => outgoing.destroy());
  }).listen(Number(PROOF_PORT), '127.0.0.1');
}
