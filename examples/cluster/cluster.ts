// Starts the processes of `make demo-cluster`: an etcd, control replicas, and a sidecar for each agent.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Provider } from '../provider/provider.ts';
import { startEtcd } from './etcd.ts';
import { findFreePort } from './free-port.ts';
import { type Limit, toPolicies } from './limits.ts';
import { FLYBALL, type Member, startMember } from './member.ts';
import { type Relay, startRelay } from './relay.ts';

export type Replica = Member & { readonly name: string };
export type Sidecar = Member & {
  readonly agent: string;
  /** The base URL for all calls of the sidecar's agent. */
  readonly url: string;
  /** The path of the sidecar's decision log. The file is complete once the sidecar has exited. */
  readonly decisionLog: string;
};

/**
 * The fields that this demo reads from a replica's `GET /v1/shares`, which describes the limits that the replica owns.
 */
type SharesView = { readonly limits: readonly { readonly policy: string; readonly quota: number }[] };

/**
 * The fields that this demo reads from `GET /v1/control`: the newest policy revision, and the revision of each
 * connected sidecar.
 */
type ControlView = {
  readonly policies?: { readonly revision: number };
  readonly sidecars: readonly { readonly name: string; readonly revision: number }[];
};

export type Cluster = {
  readonly replicas: readonly Replica[];
  readonly sidecars: readonly Sidecar[];
  /** The relays between the last sidecar and the replicas. */
  readonly relays: readonly Relay[];
  /** Changes the policy file. Resolves when the owners of the limits and every sidecar have the new limits. */
  setLimits(limits: readonly Limit[]): Promise<void>;
  /** The name of the replica that enforces the limit with exactly these values; undefined while there is none. */
  ownerOf(limit: Limit): Promise<string | undefined>;
  /** Stops every process. Their files are removed when this process exits. */
  close(): Promise<void>;
};

/** The replica names, chosen so that each replica owns one of the limits soon after both have joined. */
const REPLICAS = ['control-1', 'control-2'];
const POLL_MS = 50;

/** Starts the cluster. Resolves when every sidecar is serving and every limit has an owner. */
export async function startCluster(options: {
  readonly agents: readonly string[];
  readonly limits: readonly Limit[];
  readonly provider: Provider;
}): Promise<Cluster> {
  const folder = mkdtempSync(join(tmpdir(), 'flyball-cluster-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  const policies = join(folder, 'policies.yaml');
  writeFileSync(policies, toPolicies(options.limits));
  const etcd = await startEtcd(join(folder, 'etcd'));
  const replicas = await Promise.all(
    REPLICAS.map((name, i) => startReplica(name, i + 1, ['--policies', policies, '--etcd', etcd.url])),
  );
  const ownerOf = (limit: Limit): Promise<string | undefined> => findOwner(replicas, limit);
  const ownersOf = async (limits: readonly Limit[]): Promise<ReadonlySet<string | undefined>> =>
    new Set(await Promise.all(limits.map(ownerOf)));
  await until(async () => {
    const owners = await ownersOf(options.limits);
    return REPLICAS.every((name) => owners.has(name));
  });
  const addresses = replicas.map(({ address }) => address);
  const relays = await Promise.all(addresses.map(startRelay));
  const last = options.agents.at(-1);
  const sidecars = await Promise.all(
    options.agents.map((agent) =>
      startSidecar(agent, join(folder, `${agent}.jsonl`), [
        ...['--control', toUrls(agent === last ? relays.map(({ address }) => address) : addresses)],
        ...['--upstream', `openai=${options.provider.openaiBaseUrl}`],
        ...['--upstream', `web=${options.provider.url}/tools`],
      ]),
    ),
  );
  return {
    replicas,
    sidecars,
    relays,
    ownerOf,
    setLimits: async (limits) => {
      writeFileSync(policies, toPolicies(limits));
      await until(async () => !(await ownersOf(limits)).has(undefined));
      await until(() => areUpToDate(replicas, options.agents));
    },
    close: async () => {
      await Promise.all(sidecars.map((sidecar) => sidecar.stop()));
      for (const relay of relays) relay.close();
      await Promise.all([...replicas, etcd].map((member) => member.kill()));
    },
  };
}

/** Polls until the condition is true. */
export async function until(isSo: () => Promise<boolean>): Promise<void> {
  while (!(await isSo())) await pause(POLL_MS);
}

type Listening = Replica & { readonly address: string; readonly healthUrl: string };

/**
 * Starts a replica. It advertises an address that nothing listens on, so that the disconnected sidecar cannot bypass
 * its relay.
 */
async function startReplica(name: string, nowhere: number, words: readonly string[]): Promise<Listening> {
  const address = `127.0.0.1:${await findFreePort()}`;
  const member = await startMember(
    FLYBALL,
    [
      ...['control', '--name', name, '--actor', 'demo', ...words],
      ...['--listen', address, '--advertise', `127.0.0.1:${nowhere}`, '--health', '127.0.0.1:0'],
    ],
    /metrics on (\S+)\/metrics/,
  );
  return { ...member, name, address, healthUrl: member.said[1] ?? '' };
}

function toUrls(addresses: readonly string[]): string {
  return addresses.map((address) => `http://${address}`).join();
}

async function startSidecar(agent: string, decisionLog: string, words: readonly string[]): Promise<Sidecar> {
  const member = await startMember(
    FLYBALL,
    [
      ...['serve', '--pod', agent, '--agents', agent, '--decision-log', decisionLog, ...words],
      ...['--port', '0', '--health-port', '0', '--grace', '2s'],
    ],
    /listening on (\S+),/,
  );
  return { ...member, agent, url: `${member.said[1]}/@${agent}`, decisionLog };
}

/** Fetches a view from each replica. The result is undefined for a replica that was killed. */
function askAll<View>(replicas: readonly Listening[], path: string): Promise<readonly (View | undefined)[]> {
  return Promise.all(
    replicas.map(async ({ healthUrl }) => {
      const response = await fetch(healthUrl + path).catch(() => undefined);
      return (await response?.json()) as View | undefined; // The cast is safe: operator/ serves views of this type.
    }),
  );
}

async function findOwner(
  replicas: readonly Listening[],
  { policy, perSecond }: Limit,
): Promise<string | undefined> {
  const views = await askAll<SharesView>(replicas, '/v1/shares');
  const isOwner = (at: number): boolean =>
    views[at]?.limits.some((limit) => limit.policy === `default/${policy}` && limit.quota === perSecond) ??
    false;
  return replicas.find((_, at) => isOwner(at))?.name;
}

/** Whether every agent's sidecar is connected and has the newest policies. */
async function areUpToDate(replicas: readonly Listening[], agents: readonly string[]): Promise<boolean> {
  const views = await askAll<ControlView>(replicas, '/v1/control');
  const newest = Math.max(...views.map((view) => view?.policies?.revision ?? 0));
  const sidecars = views.flatMap((view) => view?.sidecars ?? []);
  return agents.every((agent) =>
    sidecars.some(({ name, revision }) => name === agent && revision === newest),
  );
}
