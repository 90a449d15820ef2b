import { Metadata, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createTlsChannel } from '../../../../lib/runtime/grpc-tls.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import type { ApiRequest } from '../../../../operator/kube/api/api-connection.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { Certificates } from '../../../../operator/kube/certificates/certificates.ts';
import { PodAccess } from '../../../../operator/kube/pods/pod-access.ts';
import { PodIdentities } from '../../../../operator/kube/pods/pod-identity.ts';
import { policyOf } from '../../../sidecar/governed.ts';
import { ControlWorld } from '../../control-world.ts';
import { ControlClient } from '../../sidecars/control-client.ts';
import { FakeApi } from '../fake-api.ts';

/**
 * The token NAME authenticates as the pod agents/NAME. `nobody` is invalid, and `anywhere` has no verified audience.
 */
function review({ body }: ApiRequest): Resource {
  const { token, audiences } = (body as { spec: { token: string; audiences: string[] } }).spec;
  const extra = {
    'authentication.kubernetes.io/pod-name': [token],
    'authentication.kubernetes.io/pod-uid': [`uid-of-${token}`],
  };
  const user = { username: 'system:serviceaccount:agents:default', extra };
  if (token === 'nobody') return { status: { authenticated: false } };
  return { status: { authenticated: true, user, ...(token !== 'anywhere' && { audiences }) } };
}

describe('pod identity', () => {
  it('is verified once per token, 50 at a time, when 2,000 sidecars connect concurrently', async () => {
    let asked = 0;
    let most = 0;
    let all = 0;
    const identities = new PodIdentities({
      send: async (request) => {
        all += 1;
        most = Math.max(most, ++asked);
        await new Promise(setImmediate);
        asked -= 1;
        return review(request);
      },
    });
    const tokens = Array.from({ length: 4_000 }, (_, n) => `pod-${n % 2_000}`);
    const pods = await Promise.all(tokens.map((token) => identities.resolve(token, 0)));
    expect(pods.map(({ name }) => name)).toEqual(tokens);
    expect([most, all]).toEqual([50, 2_000]);
  });

  it('is cached for ten seconds, but failures are not', async () => {
    let all = 0;
    let isAway = true;
    const identities = new PodIdentities({
      send: async (request) => {
        all += 1;
        if (isAway) throw new Problem('UNAVAILABLE', 'no');
        return review(request);
      },
    });
    await expect(identities.resolve('a', 0)).rejects.toThrow('no');
    isAway = false;
    for (const nowMs of [0, 9_999, 10_000]) await identities.resolve('a', nowMs);
    expect(all).toBe(3);
  });
});

describe('a replica on a cluster', () => {
  let world: ControlWorld;
  const clients: ControlClient[] = [];
  beforeEach(() => {
    world = new ControlWorld();
  });
  afterEach(async () => {
    for (const client of clients.splice(0)) client.close();
    await world.close();
  });

  it('requires a token and lets each pod act only as itself', async () => {
    const clock = createClock();
    const options = { client: new FakeApi(), clock, namespace: 'flyball', names: ['127.0.0.1'] };
    const certificates = await Certificates.open(options);
    const identities = new PodIdentities({ send: async (request) => review(request) });
    const access = new PodAccess(certificates, identities, clock);
    const policy = policyOf(['{name: calls, unit: Requests, rates: [{limit: 100, window: 1s}]}']);
    const { address } = await world.start(policy, { access });
    const channel = createTlsChannel('127.0.0.1', { ca: Buffer.from(certificates.trusted), own: undefined });
    const connect = (token: string | undefined, name: string): ControlClient => {
      const metadata = new Metadata();
      if (token !== undefined) metadata.set('authorization', `Bearer ${token}`);
      const client = new ControlClient(address, { metadata, channel });
      clients.push(client);
      client.hello({ instance: `run-of-${name}`, namespace: 'agents', name });
      return client;
    };
    await connect('pod-1', 'pod-1').hear('welcome');
    expect(await connect('pod-1', 'pod-2').ended).toMatchObject({
      code: status.PERMISSION_DENIED,
      details: 'agents/pod-1 claims to be agents/pod-2: a sidecar may only use its own identity',
    });
    for (const token of [undefined, '', 'nobody', 'anywhere'])
      expect((await connect(token, 'anywhere').ended).code).toBe(status.UNAUTHENTICATED);
  });
});
