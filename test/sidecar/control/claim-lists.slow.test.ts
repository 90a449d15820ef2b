// Tests shared limits keyed by a list claim, both with leased shares and without an owner.

import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { sendCall } from '../../send-call.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { type Governed, policyOf } from '../governed.ts';
import { createIssuer } from '../identity/token-issuer.ts';
import { until } from '../until.ts';
import { call, startControlled } from './controlled.ts';

useVirtualTime();

const issuer = createIssuer('one');
const PER_GROUP = 'name: own, per: ["claim:groups"], onLimit: {action: Deny}';

async function start(limit: string, rest = '') {
  const folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
  const world = new ControlWorld();
  onTestFinished(() => world.close().then(folder.remove));
  const replica = await world.start(policyOf([`{${PER_GROUP}, ${limit}}`], rest));
  const settings = { userKeys: folder.pathOf('keys.json') };
  const one = await startControlled([replica.address], { settings, workload: { pod: 'one' } });
  const parts = { upstreams: new Map([['openai', new URL(one.provider.openaiBaseUrl)]]) };
  const two = await startControlled([replica.address], { settings, parts, workload: { pod: 'two' } });
  return { replica, one, two };
}

/** Calls until ten calls in a row are denied by a limit, and returns how many were allowed. */
async function useUp(sidecar: Governed, groups: readonly string[]): Promise<number> {
  const headers = { 'flyball-user-token': await issuer.sign({ groups }) };
  const statuses: number[] = [];
  while (statuses.length < 10 || statuses.slice(-10).some((status) => status !== 429))
    statuses.push((await call(sidecar, headers)).status);
  return statuses.filter((status) => status === 200).length;
}

it.each([
  ['budget', 'unit: Requests, budget: {limit: 200, period: Total}'],
  ['rate', 'unit: Requests, rates: [{limit: 200, window: 744h}]'],
])('no group exceeds its %s when two sidecars serve users with overlapping groups', async (_, limit) => {
  const { one, two } = await start(limit);
  const [ab, bc, ac] = await Promise.all([
    useUp(one, ['a', 'b']),
    useUp(two, ['b', 'c']),
    useUp(two, ['a', 'c']),
  ]);
  const rests = [await useUp(one, ['a', 'x']), await useUp(two, ['b', 'y']), await useUp(one, ['c'])];
  const totals = [ab + ac, ab + bc, bc + ac].map((used, at) => used + (rests[at] ?? 0));
  expect(Math.max(...totals)).toBeLessThanOrEqual(200);
  expect(Math.min(...totals)).toBeGreaterThan(150);
});

it("with failureMode Open and no owner, a sidecar enforces each group's bucket locally", async () => {
  const { replica, one } = await start(
    'unit: Requests, rates: [{limit: 3, window: 744h}]',
    '  failureMode: Open\n',
  );
  await replica.close();
  expect([await useUp(one, ['a', 'b']), await useUp(one, ['b', 'c']), await useUp(one, ['c'])]).toEqual([
    3, 0, 3,
  ]);
});

it("the sidecar that fetches a background response settles it in each group's bucket", async () => {
  const { one, two } = await start(
    'unit: OutputTokens, reserve: Strict, budget: {limit: 900, period: Total}',
  );
  const create = async (groups: readonly string[], fields: object) =>
    sendCall(
      `${one.openaiBaseUrl}/responses`,
      { model: 'gpt-5-mini', input: 'hello', max_output_tokens: 100, ...fields },
      { 'flyball-user-token': await issuer.sign({ groups }) },
    );
  const { id } = (await (await create(['a', 'b'], { background: true, max_output_tokens: 900 })).json()) as {
    id: string;
  };
  const fetchAndCall = async (group: string): Promise<number> => {
    await (await fetch(`${two.openaiBaseUrl}/responses/${id}`)).text();
    const response = await create([group], {});
    await response.text();
    return response.status;
  };
  expect((await create(['b'], {})).status).toBe(429);
  for (const group of ['a', 'b'])
    await until(
      () => fetchAndCall(group),
      (status) => status === 200,
    );
});
