// The peers that a benchmark compares. The same request goes to the upstream directly or through one of the proxies.

import { fileURLToPath } from 'node:url';
import { LOAD_CORE, type PinnedProcess, SUBJECT_CORE, startPinned } from '../pinned-process.ts';
import { isInstalled, startConfigured } from './configured-proxy.ts';
import { ENVOY } from './envoy.ts';
import { RUNAWAY_POLICIES, startFlyball } from './flyball.ts';
import { NGINX } from './nginx.ts';

export type PeerName = 'direct' | 'nginx' | 'envoy' | 'undici' | 'flyball' | 'flyball+runaways';

/** One route to the upstream: direct or through a proxy. */
export type Peer = {
  readonly name: PeerName;
  /** The URL for chat completions. */
  readonly url: URL;
  /** The process of the proxy; absent for `direct`. */
  readonly process?: PinnedProcess;
};

const CONFIGURED = { nginx: NGINX, envoy: ENVOY };

/** The path of one of our programs in compiled form. Stripping types at startup would add to a peer's memory. */
export function compiled(path: string): string {
  return fileURLToPath(new URL(`../../dist/bench/${path}`, import.meta.url));
}

/**
 * Returns the peers among `names` that can run here. Prints the version of each third-party proxy, or that it is
 * skipped.
 */
export function installedPeers(names: readonly PeerName[]): readonly PeerName[] {
  return names.filter(
    (name) => (name !== 'nginx' && name !== 'envoy') || isInstalled(name, CONFIGURED[name]),
  );
}

/** Whether this peer is a baseline that flyball is compared with. */
export function isBase(name: PeerName): boolean {
  return name === 'nginx' || name === 'envoy' || name === 'undici';
}

/** Starts the upstream and these peers, runs `work`, and then stops them all. */
export async function withPeers<Result>(
  names: readonly PeerName[],
  work: (peers: readonly Peer[]) => Promise<Result>,
): Promise<Result> {
  const server = await startPinned(LOAD_CORE, [process.execPath, compiled('upstream.js')]);
  const peers: Peer[] = [];
  try {
    for (const name of names) peers.push(await startPeer(name, server.firstLine));
    return await work(peers);
  } finally {
    await Promise.all([server.stop(), ...peers.map((peer) => peer.process?.stop())]);
  }
}

/**
 * Starts a peer, and resolves when it accepts calls. The baseline proxy U runs with Node's default flags, and flyball
 * with its own flags.
 */
export async function startPeer(
  name: PeerName,
  origin: string,
  variables: NodeJS.ProcessEnv = {},
): Promise<Peer> {
  const env = { ...withoutProxies(process.env), ...variables };
  const toPeer = (started: PinnedProcess, path = '/v1'): Peer => ({
    name,
    url: chatUrl(started.firstLine + path),
    process: started,
  });
  switch (name) {
    case 'direct':
      return { name, url: chatUrl(`${origin}/v1`) };
    case 'undici':
      return toPeer(
        await startPinned(SUBJECT_CORE, [process.execPath, compiled('peers/undici-proxy.js'), origin], env),
      );
    case 'flyball':
      return toPeer(await startFlyball(`${origin}/v1`, env), '/openai/v1');
    case 'flyball+runaways':
      return toPeer(await startFlyball(`${origin}/v1`, env, RUNAWAY_POLICIES), '/openai/v1');
    default:
      return toPeer(await startConfigured(CONFIGURED[name], origin, env));
  }
}

/** The URL for chat completions under an SDK's base URL. */
export function chatUrl(base: string): URL {
  return new URL(`${base}/chat/completions`);
}

/** Removes the proxy variables, so that the user's HTTP proxy is not measured. */
export function withoutProxies(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !/_proxy$/i.test(name)));
}
