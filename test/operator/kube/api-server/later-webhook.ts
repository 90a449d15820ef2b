// The webhook of another product, such as Dapr's, that the API server calls after Flyball's.

import { HOUR_MS } from '../../../../core/common/time-units.ts';
import { createClock } from '../../../../lib/runtime/clock.ts';
import { createInstruments } from '../../../../lib/runtime/instruments.ts';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import { AdmissionServer } from '../../../../operator/kube/admission/admission-server.ts';
import { createAuthority, issue } from '../../../../operator/kube/certificates/certificate-authority.ts';
import { OPERATOR_METRICS } from '../../../../operator/kube/metrics.ts';
import { SILENT } from '../../../silent-log.ts';
import type { ApiServer } from './api-server.ts';
import { WEBHOOKS } from './webhooks.ts';

/** Adds this container to pods with the label `later`. */
export async function startLaterWebhook(server: ApiServer, container: object): Promise<AdmissionServer> {
  const clock = createClock();
  const authority = await createAuthority(HOUR_MS, clock.wallMs());
  const add = async () => ({ patch: [{ op: 'add' as const, path: '/spec/containers/-', value: container }] });
  const webhook = new AdmissionServer({
    certificate: await issue(authority, { names: ['127.0.0.1'], lastsMs: HOUR_MS }, clock.wallMs()),
    clock,
    log: SILENT,
    metrics: createInstruments(OPERATOR_METRICS, createTelemetry(clock)),
    handlers: { '/pods': add, '/policies': add, '/uninstall': add, '/admin': add },
  });
  const port = await webhook.listen({ host: '127.0.0.1', port: 0 });
  const hook = {
    name: 'later.example.com',
    admissionReviewVersions: ['v1'],
    sideEffects: 'None',
    clientConfig: {
      url: `https://127.0.0.1:${port}/pods`,
      caBundle: Buffer.from(authority.cert).toString('base64'),
    },
    objectSelector: { matchLabels: { later: 'true' } },
    rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['pods'] }],
  };
  // The API server calls webhook configurations in name order.
  await server.call({
    method: 'POST',
    path: WEBHOOKS,
    body: { metadata: { name: 'later' }, webhooks: [hook] },
  });
  return webhook;
}
