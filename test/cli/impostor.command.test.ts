import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { flyball } from './flyball.ts';

/** Sets the title of the terminal, clears the screen, and reverses the text after it. */
const HOSTILE = '\u001b]0;x\u0007\u001b[2J\u009b31m\u202e\nlimit';
// biome-ignore lint/suspicious/noControlCharactersInRegex: what must not come through.
const DANGEROUS = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u200e\u200f\u202a-\u202e\u2066-\u2069]/;

const ID = '01JD8ZK3Q6V7N2M5R8T0W4X1Y3';
const LIMIT = {
  policy: HOSTILE,
  limit: HOSTILE,
  unit: HOSTILE,
  mode: 'Enforce',
  match: {},
  key: { [HOSTILE]: HOSTILE },
  quota: 1,
  windowSeconds: 60,
  burst: 1,
  remaining: HOSTILE,
  usedPercent: 0,
  resetSeconds: 0,
};
const ROW = {
  agent: HOSTILE,
  upstream: HOSTILE,
  subject: HOSTILE,
  admitted: 1,
  held: 0,
  heldMs: 0,
  refused: 0,
  refusals: {},
  inputTokens: 0,
  outputTokens: 0,
  spendMicros: 0,
  openCalls: 0,
  heldNow: 0,
};
const DECISION = {
  id: ID,
  ts: 1,
  kind: HOSTILE,
  tenant: HOSTILE,
  agent: HOSTILE,
  user: HOSTILE,
  userVerified: false,
  session: HOSTILE,
  tool: HOSTILE,
  model: HOSTILE,
  upstream: HOSTILE,
  outcome: 'deny',
  class: HOSTILE,
  reason: HOSTILE,
  policy: HOSTILE,
  revision: 1,
  heldMs: 0,
  waitMs: 0,
  limits: [],
};

/** Responses from an impostor that listens on a sidecar's port. */
const ANSWERS: Readonly<Record<string, unknown>> = {
  '/v1/top': {
    flyball: HOSTILE,
    namespace: HOSTILE,
    revision: 1,
    atMs: 1,
    omittedKeys: 0,
    limits: [LIMIT],
    agents: [ROW],
  },
  [`/v1/decisions/${ID}`]: { decision: DECISION },
  '/@coder/v1/about': { flyball: HOSTILE, upstreams: { openai: HOSTILE, anthropic: HOSTILE } },
};

let server: Server;
let url: string;
beforeEach(async () => {
  server = createServer((request, response) => response.end(JSON.stringify(ANSWERS[request.url ?? ''])));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterEach(() => {
  server.close();
  server.closeAllConnections();
});

describe('a response from a program impersonating a sidecar', () => {
  it.each([
    ['top', ['top', '--once'], '--url'],
    ['explain', ['explain', ID], '--url'],
    ['run --join', ['run', '--agent', 'coder', '--', 'true'], '--join'],
  ])('cannot write control characters to the terminal (%s)', async (_, words, flag) => {
    const [command = '', ...rest] = words;
    const { out, err } = await flyball([command, flag, url, ...rest]);
    expect(out + err).toContain('limit');
    expect(out + err).not.toMatch(DANGEROUS);
  });
});
