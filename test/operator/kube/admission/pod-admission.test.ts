import { beforeEach, describe, expect, it } from 'vitest';
import { createInstruments } from '../../../../lib/runtime/instruments.ts';
import { Problem } from '../../../../lib/runtime/problem.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import type { AdmissionRequest } from '../../../../operator/kube/admission/admission-server.ts';
import { PodAdmission } from '../../../../operator/kube/admission/pod-admission.ts';
import { Events } from '../../../../operator/kube/api/events.ts';
import type { Resource } from '../../../../operator/kube/api/resource.ts';
import { TrustBundles } from '../../../../operator/kube/certificates/trust-bundles.ts';
import { OPERATOR_METRICS } from '../../../../operator/kube/metrics.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';
import { injectionSettings, PLACE } from '../../inject/settings.ts';
import { FakeApi } from '../fake-api.ts';

const OWNER = { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: 'coder-1', uid: 'u', controller: true };

let api: FakeApi;
let admission: PodAdmission;
beforeEach(() => {
  api = new FakeApi();
  const clock = new VirtualClock();
  admission = new PodAdmission({
    settings: injectionSettings(),
    bundles: new TrustBundles({
      client: api,
      log: SILENT,
      owner: {},
      trusted: () => 'pem',
      namespaces: () => [],
    }),
    events: new Events(api, clock, SILENT),
    clock,
    log: SILENT,
    metrics: createInstruments(OPERATOR_METRICS, createTelemetry(clock)),
    labelsOf: async () => PLACE.namespaceLabels,
  });
});

/** A pod of a ReplicaSet. */
function admit(spec: Resource = {}, changes: Partial<AdmissionRequest> = {}) {
  const metadata = { generateName: 'coder-1-', ownerReferences: [OWNER] };
  const object = { metadata, spec: { containers: [{ name: 'agent', image: 'agent' }], ...spec } };
  const request = { uid: 'u', namespace: 'agents', operation: 'CREATE', userInfo: {}, oldObject: null };
  return admission.admit({ ...request, object, ...changes });
}

const asked = (): readonly string[] => api.requests.map(({ path }) => path.split('/').slice(5).join('/'));

describe('a new pod', () => {
  it('gets a sidecar and a CA bundle', async () => {
    expect((await admit()).patch?.length).toBeGreaterThan(0);
    expect(asked()).toEqual(['configmaps/flyball-ca']);
  });

  it('gets a sidecar even if the CA bundle cannot be written yet', async () => {
    api.before = () => {
      throw new Problem('UNAVAILABLE', 'the API server does not answer');
    };
    expect((await admit()).patch?.length).toBeGreaterThan(0);
  });

  it('triggers an event on its owner if a requested sidecar cannot be injected', async () => {
    const { patch, warnings = [] } = await admit({}, { namespace: 'kube-system' });
    expect([patch, warnings.length]).toEqual([undefined, 1]);
    expect(api.requests.map(({ body }) => body)).toMatchObject([
      {
        involvedObject: { kind: 'ReplicaSet', name: 'coder-1' },
        reason: 'NotInjected',
        message: warnings[0],
      },
    ]);
  });

  it('has no side effects in a dry run', async () => {
    await admit({}, { dryRun: true });
    await admit({ hostNetwork: true }, { dryRun: true });
    expect(asked()).toEqual([]);
  });
});
