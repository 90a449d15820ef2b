// The agent that capture.ts runs. Prints, as JSON, its sidecar's idle memory and the sidecar's CPU time for each method
// of calling URL. Run under flyball run: node bench/capture-agent.ts [URL]

import { once } from 'node:events';
import { connect } from 'node:http2';
import { text } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import { median } from './percentile.ts';
import { cpuMicros, residentBytes } from './pinned-process.ts';
import { chatRequest } from './prompt.ts';

const REST_MS = 2_000;
const ROUNDS = 7;
const CALLS = 1_000;
const PATH = '/chat/completions';

const body = chatRequest(20 * 1_024, false);
const headers = { 'content-type': 'application/json' };

function sidecarMicros(): number {
  return cpuMicros(process.ppid) - cpuMicros(process.pid);
}

async function post(base: string | undefined): Promise<number> {
  const answer = await fetch(base + PATH, { method: 'POST', headers, body });
  await answer.text();
  return answer.status;
}

async function measureCalls(url: URL): Promise<Record<string, number>> {
  const session = connect(url);
  const ways = {
    plain: () => post(process.env.OPENAI_BASE_URL),
    http1: () => post(url.href),
    http2: async () => {
      const stream = session.request({ ':method': 'POST', ':path': url.pathname + PATH, ...headers });
      const [head] = await once(stream.end(body), 'response');
      await text(stream);
      return head[':status'];
    },
  };
  const measured = Object.entries(ways).map(([name, call]) => ({ name, call, micros: [] as number[] }));
  for (let round = 0; round < ROUNDS; round++)
    for (const { name, call, micros } of measured) {
      const before = sidecarMicros();
      for (let made = 0; made < CALLS; made++) if ((await call()) !== 200) throw new Error(`${name} failed`);
      micros.push((sidecarMicros() - before) / CALLS);
    }
  session.close();
  return Object.fromEntries(measured.map(({ name, micros }) => [name, median(micros)]));
}

await pause(REST_MS);
const mib = residentBytes(process.ppid) / 2 ** 20;
const [url] = process.argv.slice(2);
console.log(JSON.stringify({ mib, ...(url && (await measureCalls(new URL(url)))) }));
