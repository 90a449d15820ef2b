import { beforeEach, describe, expect, it } from 'vitest';
import { mapOf } from '../../../../core/common/plain-value.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { TrustBundles } from '../../../../operator/kube/certificates/trust-bundles.ts';
import { trustWebhooks } from '../../../../operator/kube/certificates/trust-keeper.ts';
import { SILENT } from '../../../silent-log.ts';
import { FakeApi } from '../fake-api.ts';

const bundleAt = (namespace: string): string => `/api/v1/namespaces/${namespace}/configmaps/flyball-ca`;
const writesOf = (api: FakeApi): number => api.requests.filter(({ method }) => method === 'PATCH').length;

describe("a namespace's CA bundles for sidecars", () => {
  let api: FakeApi;
  let trusted: string;
  let bundles: TrustBundles;
  beforeEach(() => {
    api = new FakeApi();
    trusted = 'old';
    bundles = new TrustBundles({
      client: api,
      log: SILENT,
      owner: {},
      trusted: () => trusted,
      namespaces: () => ['a', 'b', 'c', 'c'],
    });
  });
  const told = (namespace: string): unknown => mapOf(api.at(bundleAt(namespace))?.data)['ca.crt'];

  it('are written once for pods that start together, and again if the namespace is recreated', async () => {
    await Promise.all(Array.from({ length: 300 }, () => bundles.ensure('a', 0)));
    expect([told('a'), writesOf(api)]).toEqual(['old\n', 1]);
    await bundles.ensure('a', 4_000);
    expect(writesOf(api)).toBe(1);
    api.delete(bundleAt('a'));
    await bundles.ensure('a', 5_001);
    expect(told('a')).toBe('old\n');
  });

  it('are retried immediately after a failure', async () => {
    api.before = () => {
      throw new Problem('UNAVAILABLE', 'no');
    };
    await expect(bundles.ensure('a', 0)).rejects.toThrow('no');
    api.before = () => undefined;
    await bundles.ensure('a', 0);
    expect(told('a')).toBe('old\n');
  });

  it('are distributed to every namespace that needs them, even if one is terminating', async () => {
    await bundles.distribute(0);
    trusted = 'old\nnew';
    let isEnding = true;
    api.before = ({ path }) => {
      if (isEnding && path.includes('/a/')) throw new Problem('FORBIDDEN', 'it is being terminated');
    };
    bundles.renew();
    await bundles.distribute(0);
    expect(['a', 'b', 'c'].map(told)).toEqual(['old\n', 'old\nnew\n', 'old\nnew\n']);
    isEnding = false;
    const before = writesOf(api);
    await bundles.distribute(0);
    expect([told('a'), writesOf(api)]).toEqual(['old\nnew\n', before + 1]);
  });
});

describe("the API server's webhook CA bundles", () => {
  it('are written into each webhook, once', async () => {
    const api = new FakeApi();
    const path = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/flyball';
    api.put(path, { webhooks: [{ name: 'a' }, { name: 'b' }] });
    await trustWebhooks(api, 'flyball', 'pem');
    await trustWebhooks(api, 'flyball', 'pem');
    expect(writesOf(api)).toBe(1);
    const clientConfig = { caBundle: Buffer.from('pem').toString('base64') };
    expect(api.at(path)?.webhooks).toEqual([
      { name: 'a', clientConfig },
      { name: 'b', clientConfig },
    ]);
  });

  it('are not written if a user has deleted the webhooks, and operators still start', async () => {
    expect(await trustWebhooks(new FakeApi(), 'flyball', 'pem')).toBe(false);
  });
});
