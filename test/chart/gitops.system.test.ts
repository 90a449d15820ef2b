// The rendered chart under server-side apply, on a real API server without any node.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { trustWebhooks } from '../../operator/kube/certificates/trust-keeper.ts';
import { type ApiServer, startApiServer } from '../operator/kube/api-server/api-server.ts';
import { type OperatorClient, openClient } from '../operator/kube/api-server/operator-client.ts';
import { WEBHOOKS } from '../operator/kube/api-server/webhooks.ts';
import { find, type Manifest, render } from './chart.ts';

const CONFIGURATION = `${WEBHOOKS}/limits`;
const APPLY = 'application/apply-patch+yaml';
const CA_BUNDLE = Buffer.from('pem').toString('base64');

describe('the webhooks of the chart under server-side apply', () => {
  let server: ApiServer;
  let operator: OperatorClient;
  let today: Manifest;
  /** Has the first webhook under another name, and the last one no more. */
  let later: Manifest;

  beforeAll(async () => {
    server = await startApiServer();
    operator = await openClient(server);
    today = find(render(), 'MutatingWebhookConfiguration', 'limits');
    const [first, second] = today.webhooks;
    later = { ...today, webhooks: [{ ...first, name: 'renamed.flyball.dev' }, second] };
  }, 120_000);
  afterAll(async () => {
    await operator?.close();
    await server?.stop();
  });

  /** Resolves to what the API server objects; '' for nothing. */
  async function apply(manager: string, body: object): Promise<string> {
    const path = `${CONFIGURATION}?fieldManager=${manager}`;
    const answer = await server.call({ method: 'PATCH', path, body, contentType: APPLY });
    return answer.status < 300 ? '' : String(answer.body.message);
  }

  async function install(): Promise<void> {
    await server.call({ method: 'DELETE', path: CONFIGURATION });
    expect(await apply('gitops', today)).toBe('');
  }

  async function bundles(): Promise<unknown> {
    const { body } = await server.call({ method: 'GET', path: CONFIGURATION });
    const webhooks = listOf(body.webhooks).map(mapOf);
    return Object.fromEntries(webhooks.map(({ name, clientConfig }) => [name, mapOf(clientConfig).caBundle]));
  }

  it('can be dropped and renamed, and those that stay keep their caBundle', async () => {
    await install();
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await apply('gitops', later)).toBe('');
    expect(await bundles()).toEqual({ 'renamed.flyball.dev': undefined, 'pods.flyball.dev': CA_BUNDLE });
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await bundles()).toEqual({ 'renamed.flyball.dev': CA_BUNDLE, 'pods.flyball.dev': CA_BUNDLE });
  });

  it('can be so where an earlier version has applied the same caBundle, once a replica has started', async () => {
    await install();
    const webhooks = today.webhooks.map(({ name }: { name: string }) => ({
      name,
      clientConfig: { caBundle: CA_BUNDLE },
    }));
    await apply('flyball', { ...today, metadata: { name: 'limits' }, webhooks });
    expect(await apply('gitops', later)).toMatch(/webhooks\[\d\].sideEffects: Required value/);
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await apply('gitops', later)).toBe('');
    expect(await bundles()).toEqual({ 'renamed.flyball.dev': undefined, 'pods.flyball.dev': CA_BUNDLE });
  });

  it('get their caBundle from replicas that start at once, and are then left alone', async () => {
    await install();
    await Promise.all([1, 2, 3].map(() => trustWebhooks(operator.client, 'limits', 'pem')));
    const written = await server.call({ method: 'GET', path: CONFIGURATION });
    expect(listOf(written.body.webhooks)).toMatchObject(
      Array(today.webhooks.length).fill({ clientConfig: { caBundle: CA_BUNDLE } }),
    );
    await trustWebhooks(operator.client, 'limits', 'pem');
    expect(await server.call({ method: 'GET', path: CONFIGURATION })).toEqual(written);
  });
});
