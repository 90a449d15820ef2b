// What does a governed MCP tool call cost?
//
// Sends a 1 KB tools/call through flyball, where it must pass a restriction, an argument rule and two limits. The
// baseline is the same call through U (a minimal proxy on undici). Neither proxy parses the response.
// Run: npm run build, then npx --no-install node bench/mcp.ts

import { load } from './load.ts';
import { startToolFlyball } from './peers/flyball.ts';
import { compiled, withoutProxies } from './peers/peer.ts';
import { LOAD_CORE, SUBJECT_CORE, startPinned } from './pinned-process.ts';
import { RawClient } from './raw-client.ts';
import { timeCells } from './repeated-calls.ts';
import { printRatio, printTable } from './report.ts';
import { alternate } from './slices.ts';

const ROUNDS = 15;
const WARM_UP_SECONDS = 10;
const MANY = 32;

const POLICIES = `apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: bench}
spec:
  governAgentTools: Named
  restrictedTools: ["delete_*"]
  limits:
    - {name: calls, per: [agent, tool], unit: ToolCalls, rates: [{limit: 100M, window: 1m}]}
    - {name: at-once, per: [agent], unit: Concurrency, max: 1000}
    - name: own-domain
      match: {tools: [send_email], when: '!call.args.to.endsWith("@example.com")'}
      unit: ToolCalls
      rates: [{limit: 0, window: 1h}]
`;

const body = JSON.stringify({
  jsonrpc: '2.0',
  id: 1,
  method: 'tools/call',
  params: {
    name: 'send_email',
    arguments: { to: 'ada@example.com', subject: 'Report', text: 'The engine runs well. '.repeat(40) },
    _meta: { progressToken: 1 },
  },
});

/** Checks that the call is allowed. An MCP denial also has status 200, so the load generator would not detect one. */
async function assertAllowed(url: URL): Promise<void> {
  const client = new RawClient({ url, body });
  let answer = '';
  await client.call((piece) => {
    answer += piece;
  });
  client.close();
  if (answer.includes('isError')) throw new Error(`the call was denied: ${answer}`);
}

const env = withoutProxies(process.env);
const server = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
const relay = await startPinned(
  SUBJECT_CORE,
  [process.execPath, compiled('peers/undici-proxy.js'), server.firstLine],
  env,
);
const flyball = await startToolFlyball(`${server.firstLine}/mcp`, env, POLICIES);
try {
  const peers = [
    { name: 'undici', url: new URL(`${relay.firstLine}/mcp`), subject: relay },
    { name: 'flyball', url: new URL(`${flyball.firstLine}/upstream/tools`), subject: flyball },
  ];
  for (const { url } of peers) await load({ url, body }, MANY, WARM_UP_SECONDS);
  const one = await alternate(peers, ROUNDS, ({ url }) => load({ url, body }, 1, 1));
  const many = await alternate(peers, ROUNDS, async ({ url, subject }) => {
    await assertAllowed(url);
    return load({ url, body }, MANY, 1, subject);
  });
  console.log(`1 KB tools/call, medians of ${ROUNDS} slices of 1 s`);
  printTable(
    ['', 'c=1 p50 us', 'p99 us', `c=${MANY} calls/s`, 'p99 ms', 'CPU us/call'],
    peers.map(({ name }) => [...timeCells(name, one, many), many.median(name, 'cpuMicros').toFixed(1)]),
  );
  printRatio('mcp_cpu_per_call_vs_undici', many.ratio('flyball', 'undici', 'cpuMicros'));
  printRatio('mcp_p50_c1_vs_undici', one.ratio('flyball', 'undici', 'p50Micros'));
} finally {
  await Promise.all([server, relay, flyball].map((each) => each.stop()));
}
