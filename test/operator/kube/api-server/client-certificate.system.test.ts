// The webhooks with `webhook.clientCa`, and a real API server that has a client certificate for them.

import { readFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { createAuthority } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { startApiServer } from './api-server.ts';
import { startWebhook, WEBHOOKS } from './webhooks.ts';

const POD = { metadata: { name: 'agent' }, spec: { containers: [{ name: 'agent', image: 'agent' }] } };

it('accepts the API server only if its certificate is from that CA', { timeout: 240_000 }, async () => {
  const [own, other, folder] = [await createAuthority(), await createAuthority(), createFolder()];
  for (const each of [own, other, folder]) onTestFinished(each.remove);
  const { certFile, keyFile } = await own.issue('kube-apiserver');
  const users = [{ name: '*', user: { 'client-certificate': certFile, 'client-key': keyFile } }];
  folder.write('kubeconfig', JSON.stringify({ apiVersion: 'v1', kind: 'Config', users }));
  const apiVersion = 'apiserver.config.k8s.io/v1';
  const kubeConfigFile = folder.pathOf('kubeconfig');
  const configuration = { apiVersion, kind: 'WebhookAdmissionConfiguration', kubeConfigFile };
  const plugins = [{ name: 'MutatingAdmissionWebhook', configuration }];
  folder.write('admission', JSON.stringify({ apiVersion, kind: 'AdmissionConfiguration', plugins }));
  const server = await startApiServer([
    ...['--admission-control-config-file', folder.pathOf('admission')],
    ...['--disable-admission-plugins', 'ServiceAccount'],
  ]);
  onTestFinished(server.stop);
  const createPod = () =>
    server.call({ method: 'POST', path: '/api/v1/namespaces/default/pods?dryRun=All', body: POD });

  const strict = await startWebhook(server, readFileSync(other.certFile, 'utf8'));
  onTestFinished(() => strict.close(0));
  const rejected = await until(createPod, ({ body }) => String(body.message).includes('webhook'));
  expect(rejected.body.message).toContain('webhook.clientCa');

  await server.call({ method: 'DELETE', path: `${WEBHOOKS}/flyball` });
  await until(createPod, ({ status }) => status === 201);
  const matching = await startWebhook(server, readFileSync(own.certFile, 'utf8'));
  onTestFinished(() => matching.close(0));
  const accepted = await until(createPod, ({ status, warnings }) => status !== 201 || warnings !== '');
  expect([accepted.status, accepted.warnings]).toEqual([201, expect.stringContaining('reviewed')]);
});
