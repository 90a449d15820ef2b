// `make demo-crowd`: a thousand agents start in the same second, without and with Flyball. The model accepts a hundred
// calls a second. No traffic leaves this machine: the model is a mock, and its meter decides the result.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { startLiveView } from '../demo/live-view.ts';
import { usePrivateFolder } from '../demo/private-folder.ts';
import { isPassed, renderVerdict } from '../demo/verdict.ts';
import { FLYBALL, startMember } from '../processes/member.ts';
import { createProvider, type Provider } from '../provider/provider.ts';
import { type Books, CALLS_PER_S, type Crowd, findingsOf, NAMES } from './findings.ts';

const THINK_MS = 100;

const write = (text: string): void => void process.stdout.write(text);

usePrivateFolder();
write(`${NAMES.length} agents start in the same second. The model accepts ${CALLS_PER_S} calls a second.\n`);
write('\n1. Without Flyball\n');
const plain = await startModel();
const without = await runCrowd(plain, plain.openaiBaseUrl);

write('\n2. Behind `flyball serve --policies examples/crowd/policies.yaml`\n');
const spared = await startModel();
const sidecar = await startMember(
  FLYBALL,
  [
    ...['serve', '--policies', join(import.meta.dirname, 'policies.yaml'), '--agents', NAMES.join()],
    ...['--upstream', `openai=${spared.openaiBaseUrl}`, '--port', '0', '--health-port', '0'],
    ...['--state', 'none'],
  ],
  /listening on (\S+),/,
);
const governed = await runCrowd(spared, `${sidecar.said[1]}/@NAME/openai/v1`).finally(sidecar.stop);

const findings = findingsOf(governed, without);
write(`\nAs counted by the mock model and the agents:\n\n${renderVerdict(findings)}\n`);
process.exitCode = isPassed(findings) ? 0 : 1;

function startModel(): Promise<Provider> {
  const takenMs: number[] = [];
  return createProvider({
    behaviour: ({ arrival: { atMs } }) => {
      if (atMs - (takenMs.at(-CALLS_PER_S) ?? Number.NEGATIVE_INFINITY) < 1_000)
        return { status: 429, headers: { 'retry-after': '1' } };
      takenMs.push(atMs);
      return { thinkMs: THINK_MS };
    },
  });
}

/** Runs the agents, and closes the mock model when the last one has finished. */
async function runCrowd({ meter, close }: Provider, baseUrl: string): Promise<Books> {
  const answers = (status: number): number => meter.total().answersByStatus[status] ?? 0;
  const describe = (): readonly string[] => [`answered ${answers(200)}`, `refused ${answers(429)}`];
  const view = startLiveView(describe, process.stdout.isTTY, write);
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [join(import.meta.dirname, '../agents/crowd.ts')],
    {
      env: { ...process.env, CROWD_BASE_URL: baseUrl },
    },
  );
  view.stop();
  await close();
  const crowd = JSON.parse(stdout) as Crowd; // The cast is safe: agents/crowd.ts prints this format.
  return { ...crowd, arrivedMs: meter.report().arrivals.map(({ atMs }) => atMs), refused: answers(429) };
}
