// A pod that has only a base URL and an API key is governed like an injected pod.

import { beforeAll, expect, it } from 'vitest';
import type { Installation } from '../installation.ts';
import { addGateway, type InstalledGateway, PROVIDER_KEY } from './gateway.ts';

const PATIENCE = { timeout: 90_000, interval: 1_000 };

let flyball: Installation;
let gateway: InstalledGateway;

/** Makes one call under the shared budget with each key, and counts those that are allowed. */
function spend(pod: 'injected' | 'function', keys: readonly string[]): Promise<number> {
  const script = `let allowed = 0; for (const key of keys) allowed += (await chat(key, 'gpt-4o')).status === 200; return allowed;`;
  return gateway.run(pod, script, keys);
}

/** Requires a cluster that enforces NetworkPolicies. */
export function describeGatewayCallers(installation: () => Installation): void {
  beforeAll(async () => {
    flyball = installation();
    gateway = await addGateway(flyball);
  }, 600_000);

  it('is counted by its policy, which a new token names, and causes no doctor findings', async () => {
    expect(gateway.issued).toContain('Policies that apply: functions/shared\n');
    await expect
      .poll(() => gateway.kubectl('get', 'frlp/shared', '-o=yaml'), PATIENCE)
      .toContain('3/3 sidecars');
    expect(await flyball.kubectl('flyball', 'doctor')).not.toContain('functions');
  });

  it('shares one budget exactly with an injected pod, through both replicas', async () => {
    const own = Array<string>(4).fill(PROVIDER_KEY);
    const allowed = [
      await spend('injected', own),
      await spend('function', gateway.tokens),
      await spend('injected', own),
    ];
    expect([allowed, await gateway.billed()]).toEqual([[4, 16, 0], 20]);
    const pods = await gateway.kubectl('get', 'pods', '-l=app.kubernetes.io/component=gateway', '-o=name');
    const views = await Promise.all(
      pods
        .trim()
        .split('\n')
        .map((pod) => gateway.kubectl('flyball', 'explain', pod)),
    );
    expect(views.filter((view) => view.includes('invoices'))).toHaveLength(2);
  });

  it("accepts a pod's service account token", async () => {
    expect(
      await gateway.run('function', "return chat(fs.readFileSync('/gateway/token', 'utf8'))"),
    ).toMatchObject({ status: 200 });
  });

  it('is the only way from a confined pod to the provider', async () => {
    const direct = `return fetch('http://provider.models.svc/meter', { signal: AbortSignal.timeout(3000) }).then(() => true, () => false)`;
    expect(await gateway.run('function', direct)).toBe(false);
    await expect.poll(() => gateway.run('injected', direct), PATIENCE).toBe(true);
  });

  it('rejects a token within 10 s of the command that revokes it', async () => {
    // Each call opens a new connection, so the Service spreads them over the replicas.
    const statuses = (token: string) =>
      gateway.run<number[]>(
        'function',
        'return [...new Set(await Promise.all(keys.map(async (key) => (await chat(key)).status)))]',
        Array(12).fill(token),
      );
    expect(await statuses(gateway.token)).toEqual([200]);
    await flyball.cluster.run('sh', ['-c', /To revoke it: (.+)/.exec(gateway.issued)?.[1] ?? 'false']);
    // On a busy machine, one round of calls can take longer than 10 s. So the deadline applies to the start of a round,
    // and the test fails only if the gateway accepts a call that was sent after it.
    const deadlineMs = performance.now() + 10_000;
    let isLate: boolean;
    let seen: number[];
    do {
      isLate = performance.now() > deadlineMs;
      seen = await statuses(gateway.token);
    } while (!isLate && seen.includes(200));
    expect(seen).toEqual([401]);
    expect(await statuses(gateway.tokens[0] ?? '')).toEqual([200]);
  });
}
