// A flood of unverified users through a real sidecar: its memory and its metrics stay bounded, and verified users with
// the same names are unaffected.

import { Agent, request } from 'node:http';
import { afterEach, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../../folder.ts';
import { parsePrometheusText } from '../../../lib/runtime/prometheus-text.ts';
import { policyOf } from '../../governed.ts';
import { createIssuer } from '../../identity/token-issuer.ts';
import { type SidecarProcess, startSidecarProcess } from '../../sidecar-process.ts';
import { readMetric } from './books.ts';

const FLOOD = 10_000;
const AT_ONCE = 16;
const VERIFIED_USERS = 20;
/** Calls per verified user in each of the two rounds. Each user's limit is ten. */
const VERIFIED_CALLS = 4;
/** Memory for one user bucket and one session bucket. See docs/reference/bounds.md for the maximum number. */
const MAX_GROWTH_BYTES = 2_000;

const POLICIES = policyOf([
  // The flood is all one user, whose limit would deny it before it creates a bucket.
  `{name: user, per: [user], match: {when: 'call.user != ""'}, unit: Requests, rates: [{limit: 10, window: 744h}], onLimit: {action: Deny}}`,
  '{name: session, per: [agent, session, tool], unit: Requests, rates: [{limit: 10, window: 744h}], onLimit: {action: Deny}}',
]);

let provider: Provider;
let sidecar: SidecarProcess;
let folder: Folder;
const connections = new Agent({ keepAlive: true, maxSockets: AT_ONCE });
afterEach(async () => {
  connections.destroy();
  await sidecar.close();
  await provider.close();
  folder.remove();
});

function call(tool: string, headers: Record<string, string>): Promise<number> {
  return new Promise((resolve, reject) => {
    const sent = request(
      `${sidecar.url}/upstream/tools/${tool}`,
      { agent: connections, headers },
      (response) => {
        response.resume().on('end', () => resolve(response.statusCode ?? 0));
      },
    );
    sent.on('error', reject).end();
  });
}

/**
 * Sends calls from unverified users, numbered from `from`, and counts the statuses. One of them uses a verified user's
 * name.
 */
async function flood(from: number): Promise<Map<number, number>> {
  const statuses = new Map<number, number>();
  let next = from;
  const work = async (): Promise<void> => {
    while (next < from + FLOOD) {
      const n = next++;
      const user = n % 10 === 0 ? `v${n % VERIFIED_USERS}` : `u${n}`;
      const status = await call(`t${n}`, { 'flyball-user': user, 'flyball-session': `s${n}` });
      statuses.set(status, (statuses.get(status) ?? 0) + 1);
    }
  };
  await Promise.all(Array.from({ length: AT_ONCE }, work));
  return statuses;
}

describe(`${2 * FLOOD} unverified users, sessions and tools`, () => {
  it("neither exhaust a sidecar's memory nor affect verified users", { timeout: 240_000 }, async ({
    annotate,
  }) => {
    const issuer = createIssuer('one');
    folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
    provider = await createProvider();
    sidecar = await startSidecarProcess(
      POLICIES,
      { openai: provider.openaiBaseUrl, tools: `${provider.url}/tools` },
      { userKeys: folder.pathOf('keys.json') },
    );
    const tokens = await Promise.all(
      Array.from({ length: VERIFIED_USERS }, (_, n) => issuer.sign({ sub: `v${n}` })),
    );
    const verified = async (): Promise<number[]> => {
      const statuses: number[] = [];
      for (let n = 0; n < VERIFIED_CALLS * VERIFIED_USERS; n++)
        statuses.push(await call('t', { 'flyball-user-token': tokens[n % VERIFIED_USERS] ?? '' }));
      return statuses;
    };
    const served = Array(VERIFIED_CALLS * VERIFIED_USERS).fill(200);

    const [first, during] = await Promise.all([flood(0), verified()]);
    expect(during).toEqual(served);
    const before = await sidecar.measure();
    const second = await flood(FLOOD);
    expect(await verified()).toEqual(served);
    const grownBytes = (await sidecar.measure()).heapBytes - before.heapBytes;

    expect([...first.keys(), ...second.keys()].filter((status) => status !== 200 && status !== 429)).toEqual(
      [],
    );
    expect(await readMetric(sidecar, 'flyball_buckets', { trust: 'claimed' })).toBeLessThanOrEqual(4 * FLOOD);
    expect(await readMetric(sidecar, 'flyball_overflow_buckets', { trust: 'trusted' })).toBe(0);
    const series = [...parsePrometheusText(await sidecar.metrics()).values()].flatMap(
      ({ samples }) => samples,
    );
    expect(series.length).toBeLessThan(300);
    await annotate(
      `heap ${before.heapBytes >> 20} MB, then ${grownBytes >> 10} KB more; ${series.length} samples`,
    );
    expect(grownBytes / FLOOD).toBeLessThan(MAX_GROWTH_BYTES);
  });
});
