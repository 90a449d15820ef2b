// Two replicas of Flyball's gateway, with TLS, a control plane and the providers' keys. One serves the caller, and the
// other forwards to it.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { startControl } from '../peers/control.ts';
import { createCredentials } from '../peers/gateway-credentials.ts';
import { LOAD_CORE } from '../pinned-process.ts';
import { Conversation } from './conversation.ts';
import { MESSAGES } from './messages.ts';
import { startServe } from './serve.ts';
import type { TurnProxy } from './turn-proxy.ts';
import { API_KEY } from './workload.ts';

export const GATEWAY = 'flyball+gateway';
/** Only the CPU of the forwarding replica, which a forwarded turn takes in addition to that of `GATEWAY`. */
export const FORWARD = 'flyball-forward';

type Replica = Required<TurnProxy>;

/** Returns both replicas as proxies. Call `close` after they have stopped. */
export async function startReplicas(
  policy: string,
  origin: string,
): Promise<{ readonly proxies: readonly [serving: Replica, forwarding: Replica]; close(): Promise<void> }> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-bench-'));
  const { flags, ca, sign } = createCredentials(folder);
  const caller = { ca, token: await sign('ann') };
  const keyFile = join(folder, 'provider.key');
  writeFileSync(keyFile, API_KEY);
  const env = { FLYBALL_PROVIDER_KEYS: `anthropic=${keyFile},openai=${keyFile}` };
  const control = await startControl(LOAD_CORE, policy);
  const start = async (pod: string) => {
    const address = `127.0.0.1:${await findFreePort()}`;
    const words = ['--control', `http://${control.address}`, '--pod', pod, '--listen', address, ...flags];
    const server = await startServe(origin, { words: [...words, '--agents', 'probe,direct,forwarded'], env });
    await server.untilReady();
    return { ...server, url: `https://${address}` };
  };
  const [a, b] = [await start('a'), await start('b')];
  const probe = new Conversation(MESSAGES, { baseOf: () => `${b.url}/@probe/anthropic`, caller });
  await probe.talk(2).finally(() => probe.close());
  const [serving, forwarding] = (await a.countedTokens('probe')) > 0 ? [a, b] : [b, a];
  const toProxy = (name: string, { process, url }: typeof a, agent: string): Replica => ({
    name,
    process,
    caller,
    baseOf: (api) => `${url}/@${agent}/${api.provider}`,
    countedTokens: () => serving.countedTokens(agent),
  });
  return {
    proxies: [toProxy(GATEWAY, serving, 'direct'), toProxy(FORWARD, forwarding, 'forwarded')],
    close: () => control.stop().finally(() => rmSync(folder, { recursive: true })),
  };
}
