// `flyball serve` and `flyball run` connected to a control plane, as processes.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { SHARDS } from '../../../core/lease/protocol/shard.ts';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { ControlWorld, type WorldReplica } from '../../operator/control-world.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { until } from '../../sidecar/until.ts';
import { flyball, nodeCommand, startServe } from '../flyball.ts';

const FOUR = policyOf([
  '{name: all, unit: Requests, rates: [{limit: 4, window: 744h}], onLimit: {action: Deny}}',
]);

const THREE_CALLS = nodeCommand(
  `for (let i = 0; i < 3; i++) console.log((await fetch(process.env.OPENAI_BASE_URL + '/models')).status);`,
);

let world: ControlWorld;
let replica: WorldReplica;
let provider: Provider;
let env: NodeJS.ProcessEnv;
beforeAll(async () => {
  world = new ControlWorld();
  replica = await world.start(FOUR);
  // A sidecar waits 5 s for policies, and a call waits at most that long for an owner.
  await until(
    () => replica.view(),
    ({ policies, shards }) =>
      policies !== undefined && shards.filter(({ state }) => state === 'serving').length === SHARDS,
  );
  provider = await createProvider();
  env = { OPENAI_BASE_URL: provider.openaiBaseUrl, FLYBALL_CONTROL: `http://${replica.address}` };
});
afterAll(async () => {
  await world.close();
  await provider.close();
});

describe('with --control', () => {
  it("separate commands share the control plane's limits", async () => {
    const words = ['run', '--port', '0', '--health-port', '0', '--', ...THREE_CALLS];
    const first = await flyball(words, { env });
    const second = await flyball(words, { env });
    expect([first.out, second.out]).toEqual(['200\n200\n200\n', '200\n429\n429\n']);
    expect(first.err).toContain('flyball: revision 1 is active: 1 of 1 policies apply to this sidecar\n');
  });

  it('a sidecar reports why and how long a call waited while the control plane is unavailable', async () => {
    const serving = await startServe([], env);
    await replica.close();
    const { status, headers } = await fetch(`${serving.url}/openai/v1/models`);
    const explained = await flyball(['explain', headers.get('flyball-decision') ?? '', '--url', serving.url]);
    expect(status).toBe(503);
    expect(explained.out).toContain('denied (UNAVAILABLE, OWNER_MISSING)');
    expect(explained.out).toMatch(/\nwaited \d{4,5} ms for the control plane to decide on shared limits\n/);
    serving.process.kill('SIGTERM');
    expect((await serving.finished).code).toBe(0);
  });
});
