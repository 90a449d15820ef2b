// The real helm and the plugin remove the chart from a real API server, whose operator runs here with the rights of the chart.

import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { startOperator } from '../../operator/kube/start-operator.ts';
import { hasHelm } from '../chart/chart.ts';
import { createFolder } from '../folder.ts';
import { injectionSettings } from '../operator/inject/settings.ts';
import { type Etcd, freePorts, startEtcd } from '../operator/store/etcd.ts';
import { SILENT } from '../silent-log.ts';
import { type ApiServer, findPrograms, hasKubernetes, startApiServer } from './api-server.ts';

const ROOT = fileURLToPath(new URL('../../', import.meta.url));
const SLOW_MS = 400_000;
const SOON = { timeout: 120_000, interval: 1_000 };
const INSTALL =
  'helm install limits helm/flyball -n governance --create-namespace --disable-openapi-validation --set "etcd.endpoints[0]=https://etcd.example"';

describe.skipIf(!hasKubernetes() || !hasHelm())('the chart', { timeout: SLOW_MS }, () => {
  let server: ApiServer;
  let etcd: Etcd;
  const folder = createFolder();

  /** Not synchronous: this process answers the webhooks. */
  async function shell(script: string): Promise<string> {
    const PATH = `${ROOT}bin:${findPrograms()}:${process.env.PATH}`;
    const env = { ...process.env, PATH, KUBECONFIG: server.kubeconfig, KUBECACHEDIR: folder.pathOf('cache') };
    return (await promisify(execFile)('sh', ['-ec', script], { cwd: ROOT, env })).stdout;
  }

  const policies = (): Promise<string> => shell('kubectl get clusterratelimitpolicies --no-headers');

  beforeAll(async () => {
    [server, etcd] = await Promise.all([startApiServer(), startEtcd()]);
  }, SLOW_MS);
  afterAll(async () => {
    await Promise.all([server?.stop(), etcd?.stop()]);
    folder.remove();
  }, SLOW_MS);

  it('counts a new pod once, and leaves every policy Unknown after a plain helm uninstall', async () => {
    const [port = 0, health = 0] = await freePorts(2);
    const here = ['pods', 'pods', 'policies', 'uninstall'].map((path, at) => ({
      ...{ op: 'replace', path: `/webhooks/${at}/clientConfig` },
      value: { url: `https://127.0.0.1:${port}/${path}` },
    }));
    await shell(`${INSTALL}
      kubectl patch mutatingwebhookconfiguration limits --type=json -p '${JSON.stringify(here)}'
      kubectl wait --for=condition=Established crd --all --timeout=2m
      kubectl create --validate=false -f examples/policies/cluster.yaml
      kubectl create token limits -n governance > ${folder.pathOf('token')}`);
    const at = (port: number) => ({ host: '127.0.0.1', port });
    const operator = await startOperator({
      settings: {
        ...{ name: 'operator-1', namespace: 'governance', service: 'limits', ownEtcd: undefined },
        ...{ listen: at(0), advertise: at(0), health: at(health), webhook: at(port) },
        ...{ kubeApi: new URL(server.url), kubeCa: server.caFile, kubeToken: folder.pathOf('token') },
      },
      ...{ injection: injectionSettings(), etcd: { urls: [etcd.url] }, log: SILENT },
    });
    onTestFinished(() => operator.close(), SLOW_MS);
    await expect.poll(policies, SOON).toContain('Unknown');
    await shell(`kubectl create serviceaccount default
      kubectl run agent --image=agent --labels=flyball.dev/inject=enabled`);
    const metrics = await (await fetch(`http://127.0.0.1:${health}/metrics`)).text();
    expect(metrics.match(/^flyball_operator_injections_total.* [1-9].*/gm)).toEqual([
      'flyball_operator_injections_total{outcome="injected"} 1',
    ]);
    await shell('helm uninstall limits -n governance');
    expect(await policies()).toMatch(/Unknown +Uninstalled/);
  });

  it('is uninstalled by the plugin although no operator runs, and twice', async () => {
    await shell(`${INSTALL}
      kubectl label namespace default flyball.dev/inject=enabled flyball.dev/enforce=true
      kubectl patch clusterratelimitpolicies every-namespace --subresource=status --type=json -p '[{"op":"replace","path":"/status/conditions/2/reason","value":"Enforced"}]'`);
    expect(await shell('kubectl flyball uninstall --yes')).toContain(
      'pod/agent in default (1 pod): nothing would create it again',
    );
    expect(await policies()).toMatch(/Unknown +Uninstalled/);
    expect(await shell('kubectl flyball uninstall')).toContain('Nothing is left to do');
  });

  it('is uninstalled by helm although no operator runs, and the API server counts that for the alert', async () => {
    const counted = await shell(`${INSTALL}
      helm uninstall limits -n governance
      kubectl get --raw /metrics | grep ^apiserver_admission_webhook_fail`);
    expect(counted).toContain('apiserver_admission_webhook_fail_open_count{name="uninstall.flyball.dev"');
  });
});
