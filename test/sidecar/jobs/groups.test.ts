import { expect, it, onTestFinished } from 'vitest';
import { createFolder } from '../../folder.ts';
import { ControlWorld } from '../../operator/control-world.ts';
import { idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { startControlled } from '../control/controlled.ts';
import { policyOf } from '../governed.ts';
import { createIssuer } from '../identity/token-issuer.ts';
import { fetchJob, startJob, startSharedProvider } from './jobs.ts';

useVirtualTime();

const POLICY = policyOf([
  '{name: teams, per: ["claim:groups"], unit: USD, budget: {limit: "1.00", period: Total}}',
]);

it("corrects the shared budgets of all of a user's groups when another sidecar fetches the job's result", async () => {
  const issuer = createIssuer('one');
  const folder = createFolder({ 'keys.json': JSON.stringify({ keys: [issuer.jwk] }) });
  onTestFinished(folder.remove);
  const world = new ControlWorld();
  onTestFinished(() => world.close());
  const replica = await world.start(POLICY);
  const { parts, billed } = await startSharedProvider();
  const settings = { userKeys: folder.pathOf('keys.json') };
  const starter = await startControlled([replica.address], { parts, settings });
  const groups = Array.from({ length: 20 }, (_, at) => `team-${at}`);
  const headers = { 'flyball-user-token': await issuer.sign({ sub: 'ada', groups }) };
  await idle();
  const id = await startJob(starter, headers);
  await starter.close();
  await fetchJob(await startControlled([replica.address], { parts, workload: { pod: 'other' } }), id);
  const readSpent = async () =>
    (await replica.shares()).limits.map(({ remaining }) => Math.round(1e6 * (1 - Number(remaining))));
  await settled();
  const spent = await readSpent();
  expect(spent).toContain(billed());
  expect(spent.filter(Boolean)).toEqual(groups.map(billed));
});
