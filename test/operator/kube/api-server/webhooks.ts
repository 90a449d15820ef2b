// Connects a test API server to an operator's webhooks.

import { HOUR_MS } from '../../../../core/common/time-units.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createInstruments } from '../../../../lib/runtime/instruments.ts';
import { type HostPort, writeHostPort } from '../../../../lib/runtime/setting-parsers.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import { AdmissionServer } from '../../../../operator/kube/admission/admission-server.ts';
import { PolicyAdmission } from '../../../../operator/kube/admission/policy-admission.ts';
import { createAuthority, issue } from '../../../../operator/kube/certificates/certificate-authority.ts';
import { OPERATOR_METRICS } from '../../../../operator/kube/metrics.ts';
import { SILENT } from '../../../silent-log.ts';
import type { ApiServer } from './api-server.ts';

/** The API path of the webhook configurations. */
export const WEBHOOKS = '/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations';

/** The chart's webhooks at a different address. `trusted` is the PEM CA bundle, which an operator fills in itself. */
export function webhooksAt(address: HostPort, trusted = ''): object {
  const common = { admissionReviewVersions: ['v1'], sideEffects: 'NoneOnDryRun', failurePolicy: 'Fail' };
  const caBundle = Buffer.from(trusted).toString('base64');
  const client = (path: string) => ({
    clientConfig: { url: `https://${writeHostPort(address)}${path}`, caBundle },
  });
  const pods = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] };
  const policies = {
    apiGroups: ['flyball.dev'],
    apiVersions: ['*'],
    operations: ['CREATE', 'UPDATE', 'DELETE'],
    resources: ['ratelimitpolicies', 'clusterratelimitpolicies'],
  };
  return {
    apiVersion: 'admissionregistration.k8s.io/v1',
    kind: 'MutatingWebhookConfiguration',
    metadata: { name: 'flyball' },
    webhooks: [
      {
        name: 'namespaces.flyball.dev',
        ...common,
        ...client('/pods'),
        rules: [pods],
        reinvocationPolicy: 'IfNeeded',
      },
      { name: 'policies.flyball.dev', ...common, ...client('/policies'), rules: [policies] },
    ],
  };
}

/** Starts the operator's policy webhook and registers it with this API server. */
export async function startWebhook(server: ApiServer, clientCa?: string): Promise<AdmissionServer> {
  const clock = createClock();
  const authority = await createAuthority(HOUR_MS, clock.wallMs());
  const deletions = { note: () => Promise.resolve() };
  const policies = new PolicyAdmission({
    deletions,
    clock,
    log: SILENT,
    exists: () => false,
    secrets: () => ['secret'],
    warningsOf: () => Promise.resolve([]),
  });
  const webhook = new AdmissionServer({
    certificate: await issue(authority, { names: ['127.0.0.1'], lastsMs: HOUR_MS }, clock.wallMs()),
    clientCa,
    clock,
    log: SILENT,
    metrics: createInstruments(OPERATOR_METRICS, createTelemetry(clock)),
    handlers: {
      '/pods': async () => ({ warnings: ['reviewed'] }),
      '/policies': (request) => policies.admit(request),
      '/uninstall': async () => ({}),
      '/admin': async () => ({}),
    },
  });
  const host = '127.0.0.1';
  const port = await webhook.listen({ host, port: 0 });
  await server.call({ method: 'POST', path: WEBHOOKS, body: webhooksAt({ host, port }, authority.cert) });
  return webhook;
}
