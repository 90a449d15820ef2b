// A gateway and its control plane as processes of any version, behind a TCP balancer. A `program` is a `bin/flyball`.

import { generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { pipeline } from 'node:stream';
import { createServer } from 'node:tls';
import { startEtcd } from '../../../../bench/peers/etcd.ts';
import { findFreePort } from '../../../../examples/processes/free-port.ts';
import { createProvider } from '../../../../examples/provider/provider.ts';
import { listen } from '../../../../lib/runtime/listen.ts';
import type { ControlView } from '../../../../operator/control-view.ts';
import { createAuthority } from '../../../certificate.ts';
import { createFolder } from '../../../folder.ts';
import { until } from '../../../sidecar/until.ts';
import { flyball, type Running, startFlyball, startServe } from '../../flyball.ts';
import { startBalancer } from '../balancer.ts';
import { ACCOUNT_KEY, startAccount } from '../objects/account.ts';

export type MixedGateway = Awaited<ReturnType<typeof prepareMixedGateway>>;

const CONTROL_REPLICAS = ['control-1', 'control-2'] as const;

/** Starts etcd, the balancer and the upstreams: `account` is OpenAI, and `provider` is Anthropic. */
export async function prepareMixedGateway(policy: string) {
  const { publicKey, privateKey } = generateKeyPairSync('ed25519');
  const folder = createFolder({
    'policy.yaml': policy,
    'keys.pem': publicKey.export({ type: 'spki', format: 'pem' }),
    'signing.key': privateKey.export({ type: 'pkcs8', format: 'pem' }),
    key: ACCOUNT_KEY,
  });
  const account = await startAccount();
  const provider = await createProvider({ behaviour: { thinkMs: 200 } });
  const upstreams = { OPENAI_BASE_URL: `${account.url}/v1`, ANTHROPIC_BASE_URL: provider.anthropicBaseUrl };
  const etcd = await startEtcd(folder.pathOf('etcd'));
  const ports = { 'control-1': await findFreePort(), 'control-2': await findFreePort() };
  const running = new Map<string, Running>();
  const adminUrls = new Map<string, string>();
  /** The replicas that the balancer uses, by name. */
  const replicas = new Map<string, URL>();
  const balancer = await startBalancer(() => [...replicas.values()].map(({ port }) => Number(port)));

  // `flyball run --join` needs TLS, which ends in front of the balancer.
  const authority = await createAuthority();
  const { certFile, keyFile } = await authority.issue('server');
  const ingress = createServer({ cert: readFileSync(certFile), key: readFileSync(keyFile) }, (client) => {
    pipeline(client, connect(Number(balancer.url.port), '127.0.0.1'), client, () => undefined);
  });
  const ingressPort = await listen(ingress, '127.0.0.1', 0);

  const stop = async (name: string): Promise<void> => {
    replicas.delete(name);
    await running.get(name)?.stop();
  };
  const viewOf = async (name: string) =>
    (await fetch(`${adminUrls.get(name)}/v1/control`)).json() as Promise<ControlView>;
  return {
    account,
    provider,
    replicas,
    url: new URL(`http://${balancer.url.host}`),
    stop,
    /** Starts a command under `flyball run --join`, with its standard input open. */
    join: (program: string, user: string, token: string, command: readonly string[]): Running => {
      folder.write(`${user}.token`, token);
      const words = ['--token', folder.pathOf(`${user}.token`), '--ca', authority.certFile, '--', ...command];
      const run = startFlyball(['run', '--join', `https://127.0.0.1:${ingressPort}`, ...words], {
        file: program,
        keepsInput: true,
        env: upstreams,
      });
      running.set(user, run);
      return run;
    },
    /** Starts or replaces the control replicas, one at a time. */
    startControlPlane: async (program: string): Promise<void> => {
      for (const name of CONTROL_REPLICAS) {
        await stop(name);
        const words = [
          ...['control', '--name', name, '--policies', folder.pathOf('policy.yaml'), '--etcd', etcd.url],
          ...['--listen', `127.0.0.1:${ports[name]}`, '--health', '127.0.0.1:0', '--confirmation', 'none'],
        ];
        const control = startFlyball(words, { file: program });
        running.set(name, control);
        adminUrls.set(name, /metrics on (\S+)\/metrics/.exec(await control.said('/metrics'))?.[1] ?? '');
        await until(
          () => viewOf(name),
          ({ sidecars, shards }) =>
            sidecars.length === replicas.size && shards.every(({ owner }) => Boolean(owner)),
        );
      }
    },
    /** Starts a gateway replica, and adds it to the balancer. It keeps the state folder of an earlier one of this name. */
    startReplica: async (name: string, program: string): Promise<void> => {
      const control = Object.values(ports).map((port) => `http://127.0.0.1:${port}`);
      const words = [
        ...['--control', control.join(), '--pod', name, '--state', folder.pathOf(name), '--grace', '30s'],
        ...['--listen', '127.0.0.1:0', '--plain-http', '--user-keys', folder.pathOf('keys.pem')],
      ];
      const env = {
        ...upstreams,
        FLYBALL_PROVIDER_KEYS: `openai=${folder.pathOf('key')},anthropic=${folder.pathOf('key')}`,
      };
      const server = await startServe(words, env, program);
      running.set(name, server);
      replicas.set(name, new URL(/can connect at (\S+)/.exec(await server.said('TOKEN COMMAND'))?.[1] ?? ''));
    },
    /** Signs a token. The same program revokes it. */
    sign: async (user: string, file: string) => {
      const token = (
        await flyball(['token', user, '--key', folder.pathOf('signing.key')], { file })
      ).out.trim();
      const revoke = () =>
        flyball(['revoke', token, '--control', adminUrls.get('control-1') ?? ''], { file });
      return { token, revoke };
    },
    close: async () => {
      ingress.close();
      balancer.close();
      await Promise.all([...running.values()].map((each) => each.stop('SIGKILL')));
      await Promise.all([etcd.kill(), provider.close()]);
      account.close();
      folder.remove();
      authority.remove();
    },
  };
}
