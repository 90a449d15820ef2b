// The ways to run Flyball for model calls. Unless a row says otherwise, it has the limits and rules of `flyball+rules`.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Agent, ProxyAgent } from 'undici';
import { findFreePort } from '../../examples/processes/free-port.ts';
import { temporaryFolder } from '../checkout.ts';
import { startControl } from '../peers/control.ts';
import { startRun } from '../peers/flyball.ts';
import { createCredentials } from '../peers/gateway-credentials.ts';
import { startPeer } from '../peers/peer.ts';
import { LOAD_CORE } from '../pinned-process.ts';
import { SIDECARS } from '../turn/proxies.ts';
import { startReplicas } from '../turn/replicas.ts';
import { type ServeOptions, startServe } from '../turn/serve.ts';
import { API_KEY } from '../turn/workload.ts';
import { overHttp, signing } from './connections.ts';
import { PROXIED_HOST, type Rig } from './rig.ts';
import { countingAt, type Subject, toSubject } from './subject.ts';

const RULES = SIDECARS['flyball+rules'];

type Sidecar = Subject & { readonly url: string };

/** The bare Node proxy. */
export async function startBare({ origin }: Rig, env?: NodeJS.ProcessEnv): Promise<Subject> {
  const { url, process } = await startPeer('undici', origin, env);
  return toSubject(process ? [process] : [], () => url.origin);
}

/** `flyball serve`, with an upstream for each API of the mock at `origin`. */
export async function startSidecar(
  { origin }: Pick<Rig, 'origin'>,
  { words = [], ...options }: ServeOptions = {},
): Promise<Sidecar> {
  const upstreams = [`gemini=${origin}`, `bedrock=bedrock+${origin}`, `tools=${origin}`];
  const server = await startServe(origin, {
    ...(!words.includes('--control') && { policy: RULES }),
    ...options,
    words: [...upstreams.flatMap((upstream) => ['--upstream', upstream]), '--summary', 'none', ...words],
  });
  await server.untilReady();
  const url = server.process.firstLine;
  const subject = toSubject(
    [server.process],
    ({ provider }) =>
      `${url}${provider === 'bedrock' || provider === 'tools' ? '/upstream' : ''}/${provider}`,
  );
  return { ...subject, url, count: countingAt(server.metricsUrl) };
}

export function startWithTls({ tlsOrigin, caFile }: Rig, env: NodeJS.ProcessEnv = {}): Promise<Subject> {
  return startSidecar({ origin: tlsOrigin }, { words: ['--upstream-ca', caFile], env });
}

export function startBehindProxy(rig: Rig): Promise<Subject> {
  const tlsOrigin = rig.tlsOrigin.replace('127.0.0.1', PROXIED_HOST);
  return startWithTls({ ...rig, tlsOrigin }, { HTTPS_PROXY: rig.origin });
}

export async function startTracing(rig: Rig): Promise<Subject> {
  const readExports = async () => Number(await (await fetch(`${rig.origin}/trace-exports`)).text());
  const before = await readExports();
  const sidecar = await startSidecar(rig, { words: ['--otlp-endpoint', rig.origin] });
  return {
    ...sidecar,
    stop: async () => {
      await sidecar.stop();
      if ((await readExports()) === before) throw new Error('the collector received no traces');
    },
  };
}

/** A sidecar that verifies each call's AWS signature, and signs it again. */
export async function startSigning(rig: Rig): Promise<Subject> {
  const keys = { accessKeyId: 'AKIABENCH', secretAccessKey: API_KEY };
  const env = { AWS_ACCESS_KEY_ID: keys.accessKeyId, AWS_SECRET_ACCESS_KEY: keys.secretAccessKey };
  const sidecar = await startSidecar(rig, { env });
  return { ...sidecar, connect: () => signing(sidecar.connect(), keys) };
}

export async function startUnderControl(rig: Rig): Promise<Subject> {
  const control = await startControl(LOAD_CORE, RULES);
  const sidecar = await startSidecar(rig, { words: ['--control', `http://${control.address}`] });
  return { ...sidecar, stop: () => sidecar.stop().finally(control.stop) };
}

/** The members of a subject whose callers use TLS and a token. */
function asGateway(caller: NonNullable<Subject['caller']>): Pick<Subject, 'caller' | 'connect'> {
  return { caller, connect: () => overHttp(new Agent({ connect: { ca: caller.ca } })) };
}

/** A gateway that lends its provider's key. */
export async function startGateway(rig: Rig, env: NodeJS.ProcessEnv = {}): Promise<Sidecar> {
  const folder = temporaryFolder();
  const { flags, ca, sign } = createCredentials(folder);
  const [address, keyFile] = [`127.0.0.1:${await findFreePort()}`, join(folder, 'provider.key')];
  writeFileSync(keyFile, API_KEY);
  const gateway = await startSidecar(rig, {
    words: ['--listen', address, ...flags],
    env: { FLYBALL_PROVIDER_KEYS: `anthropic=${keyFile},openai=${keyFile}`, ...env },
  });
  return {
    ...gateway,
    ...asGateway({ ca, token: await sign('ann') }),
    url: `https://${address}`,
    baseOf: ({ provider }) => `https://${address}/${provider}`,
  };
}

/** Two replicas of a gateway. Each call arrives at the one that must forward it. Only output tokens are counted. */
export async function startForwarding({ origin }: Rig): Promise<Subject> {
  const { proxies, close } = await startReplicas(RULES, origin);
  const [serving, { process, baseOf, caller, countedTokens }] = proxies;
  const subject = toSubject([process, serving.process], baseOf);
  return {
    ...subject,
    ...asGateway(caller),
    count: countedTokens,
    stop: () => subject.stop().finally(close),
  };
}

/** Returns an environment with a new home folder. */
function newHome(): NodeJS.ProcessEnv {
  return { PATH: process.env.PATH, HOME: temporaryFolder() };
}

/** `flyball run`, whose caller uses the provider's own URL, so that its TLS connection is intercepted. */
export async function startCapturing({ tlsOrigin, caFile }: Rig): Promise<Subject> {
  const policy = join(temporaryFolder(), 'policy.yaml');
  writeFileSync(policy, RULES);
  const words = ['--policies', policy, '--upstream-ca', caFile, '--upstream', `anthropic=${tlsOrigin}`];
  const healthPort = await findFreePort();
  const ports = ['--port', '0', '--health-port', `${healthPort}`];
  const started = await startRun(newHome(), [...words, ...ports], ['HTTPS_PROXY', 'SSL_CERT_FILE']);
  const [uri = '', roots = ''] = started.firstLine.split(' ');
  const requestTls = { ca: readFileSync(roots), allowH2: false };
  return {
    ...toSubject([started], () => tlsOrigin),
    connect: () => overHttp(new ProxyAgent({ uri, requestTls })),
    count: countingAt(`http://127.0.0.1:${healthPort}/metrics`),
  };
}

/** `flyball run --join` with a budget of its own, together with the server or gateway that it joins. */
export async function startJoined({ origin }: Rig, server: Sidecar): Promise<Subject> {
  const words = ['--join', server.url, '--budget', '900000'];
  const folder = temporaryFolder();
  for (const [name, content] of Object.entries(server.caller ?? {})) {
    writeFileSync(join(folder, name), content);
    words.push(`--${name}`, join(folder, name));
  }
  // A run joins only a server that forwards to the same providers as the run would.
  const providers = {
    ANTHROPIC_BASE_URL: origin,
    OPENAI_BASE_URL: `${origin}/v1`,
    GOOGLE_GEMINI_BASE_URL: origin,
  };
  const started = await startRun({ ...newHome(), ...providers }, words, ['ANTHROPIC_BASE_URL']);
  return together(
    toSubject([started], () => started.firstLine),
    server,
  );
}

/** Adds the cost of `back` to that of `front`, which receives the calls. Only `back` counts them. */
export function together(front: Subject, back: Subject): Subject {
  return {
    ...back,
    ...front,
    cpuMicros: () => front.cpuMicros() + back.cpuMicros(),
    peakBytes: () => front.peakBytes() + back.peakBytes(),
    stop: () => front.stop().finally(back.stop),
  };
}
