import { beforeEach, describe, expect, it } from 'vitest';
import { listOf, mapOf } from '../../../../core/common/plain-value.ts';
import type { Log } from '../../../../lib/runtime/log.ts';
import { Certificates } from '../../../../operator/kube/certificates/certificates.ts';
import { EtcdCertificates } from '../../../../operator/kube/certificates/etcd-certificates.ts';
import { readOwner } from '../../../../operator/kube/certificates/owner-reference.ts';
import { TrustBundles } from '../../../../operator/kube/certificates/trust-bundles.ts';
import { TrustKeeper } from '../../../../operator/kube/certificates/trust-keeper.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { FakeApi } from '../fake-api.ts';

const ROLE = '/apis/rbac.authorization.k8s.io/v1/clusterroles/flyball';
const WEBHOOKS = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations/flyball';
const AUTHORITY = '/api/v1/namespaces/flyball/secrets/flyball-authority';
const ETCD = '/api/v1/namespaces/flyball/secrets/flyball-etcd';
const BUNDLE = '/api/v1/namespaces/agents/configmaps/flyball-ca';
const MADE = [AUTHORITY, ETCD, BUNDLE];

describe("a replica's trust material", () => {
  const clock = new VirtualClock();
  let api: FakeApi;
  let warnings: string[];
  let bundles: TrustBundles;
  let keeper: TrustKeeper;

  beforeEach(async () => {
    api = new FakeApi();
    warnings = [];
    api.put(ROLE, {});
    api.put(WEBHOOKS, { webhooks: [{ name: 'a' }] });
    const log: Log = { ...SILENT, warn: (message, fields) => warnings.push(`${fields?.name}: ${message}`) };
    const settings = { namespace: 'flyball', service: 'flyball', ownEtcd: 'flyball-etcd' };
    const common = { client: api, clock, log, namespace: 'flyball', owner: await readOwner(api, 'flyball') };
    const certificates = await Certificates.open({ ...common, names: ['a'] });
    const etcdCertificates = new EtcdCertificates({ ...common, name: 'flyball-etcd' });
    const trusted = (): string => certificates.trusted;
    bundles = new TrustBundles({ ...common, trusted, namespaces: () => ['agents'] });
    const renewed = (): void => undefined;
    keeper = new TrustKeeper({ ...common, settings, certificates, etcdCertificates, bundles, renewed });
    await keeper.reconcile();
    await bundles.distribute(0);
  });

  const authorityIn = (path: string): unknown => mapOf(api.at(path)?.data)['ca.crt'];
  const ownersOf = (path: string): unknown[] =>
    listOf(mapOf(api.at(path)?.metadata).ownerReferences).map((owner) => mapOf(owner).uid);

  /** Simulates Kubernetes garbage collection. */
  function deleteRole(): void {
    for (const path of [ROLE, ...MADE]) api.delete(path);
  }

  it('is recreated with the same CAs, and logged, when the role is replaced', async () => {
    const before = MADE.map(authorityIn);
    deleteRole();
    const { uid } = mapOf(api.put(ROLE, {}).metadata);
    await keeper.reconcile();
    expect(MADE.map(authorityIn)).toEqual(before);
    expect(MADE.map(ownersOf)).toEqual([[uid], [uid], [uid]]);
    expect(warnings.toSorted()).toEqual([
      'agents: recreated a deleted CA bundle',
      'flyball-authority: recreated a deleted or corrupt Secret with the same CA',
      'flyball-etcd: recreated a deleted or corrupt Secret with the same CA',
      'flyball: the ClusterRole was replaced: Secrets and CA bundles now belong to the new one',
    ]);
  });

  it('is not recreated without a role, so an uninstall leaves nothing', async () => {
    deleteRole();
    await expect(keeper.reconcile()).rejects.toThrow('not found');
    expect(MADE.map((path) => api.at(path))).toEqual([undefined, undefined, undefined]);
  });

  it('is neither written nor logged when nothing is missing', async () => {
    api.requests.length = 0;
    await keeper.reconcile();
    expect([api.requests.filter(({ method }) => method !== 'GET'), warnings]).toEqual([[], []]);
  });

  it('is written to an empty webhook caBundle immediately, and replaces a foreign caBundle after a minute', async () => {
    const written = api.at(WEBHOOKS)?.webhooks;
    api.put(WEBHOOKS, { webhooks: [{ name: 'a' }] });
    await keeper.reconcile();
    expect(api.at(WEBHOOKS)?.webhooks).toEqual(written);
    const others = api.put(WEBHOOKS, { webhooks: [{ name: 'a', clientConfig: { caBundle: 'other' } }] });
    await keeper.reconcile();
    expect(api.at(WEBHOOKS)).toEqual(others);
    clock.advance(60_000);
    await keeper.reconcile();
    expect(api.at(WEBHOOKS)?.webhooks).toEqual(written);
  });

  it('lists the etcd StatefulSet as an additional owner of the etcd Secret while members are running', async () => {
    const ownerReferences = [{ kind: 'StatefulSet', name: 'flyball-etcd', uid: 'set', controller: true }];
    api.put('/api/v1/namespaces/flyball/pods/flyball-etcd-0', { metadata: { ownerReferences } });
    await keeper.reconcile();
    expect(ownersOf(ETCD)).toEqual([...ownersOf(AUTHORITY), 'set']);
  });

  it('is restored within ten minutes if a user deleted a CA bundle and no pod starts', async () => {
    api.delete(BUNDLE);
    await bundles.distribute(599_000);
    expect(api.at(BUNDLE)).toBeUndefined();
    await bundles.distribute(600_000);
    expect(authorityIn(BUNDLE)).toContain('BEGIN CERTIFICATE');
  });
});
