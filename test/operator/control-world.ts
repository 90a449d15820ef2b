// Replicas of the control plane in this process, on free ports and one store in memory.

import type { PolicySource } from '../../core/policy/policy-source.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { ControlView } from '../../operator/control-view.ts';
import type { SharesView } from '../../operator/shares-view.ts';
import { type AccessSettings, FileAccess } from '../../operator/sidecars/file-access.ts';
import type { LabelSource } from '../../operator/sidecars/label-push.ts';
import type { SidecarAccess } from '../../operator/sidecars/sidecar-access.ts';
import {
  type ReplicaParts,
  type ReplicaSettings,
  type RunningReplica,
  startReplica,
} from '../../operator/start-replica.ts';
import type { Store } from '../../operator/store/store.ts';
import { SILENT } from '../silent-log.ts';
import { createTextSource } from '../text-source.ts';
import { testClock } from '../time/test-clock.ts';
import { createMemoryStore, MemoryKeys } from './store/memory-store.ts';

/** A replica with a policy folder that tests can edit. */
export type WorldReplica = RunningReplica & {
  readonly name: string;
  /** Replaces the policies in the replica's folder. */
  edit(policies: string): void;
  /** The response of `GET /v1/control`. */
  view(): Promise<ControlView>;
  /** The response of `GET /v1/shares`. */
  shares(): Promise<SharesView>;
};

export type StartOptions = {
  /** Overrides the world's store for this replica. */
  readonly store?: Store;
  /** Overrides the sidecar access rules in `settings`. */
  readonly access?: SidecarAccess;
  readonly podLabels?: LabelSource;
  readonly agentPods?: ReplicaParts['agentPods'];
  readonly clusterLabels?: ReplicaParts['clusterLabels'];
  readonly scrapeClock?: ReplicaParts['scrapeClock'];
  readonly log?: Log;
  readonly settings?: Partial<ReplicaSettings & AccessSettings>;
};

const ANY_PORT = { host: '127.0.0.1', port: 0 };

const SETTINGS: Omit<ReplicaSettings, 'name'> & AccessSettings = {
  actor: 'tester',
  listen: ANY_PORT,
  advertise: undefined,
  health: ANY_PORT,
  tlsCert: undefined,
  tlsKey: undefined,
  tlsCa: undefined,
  tokenFile: undefined,
};

export class ControlWorld {
  /** The store's contents, for tests that inspect or modify them directly. */
  readonly keys = new MemoryKeys();
  readonly #replicas: WorldReplica[] = [];

  /** Starts another replica, with either a folder of these policies (YAML documents) or another policy source. */
  async start(
    policies: string | PolicySource,
    {
      store,
      access,
      podLabels,
      scrapeClock,
      log = SILENT,
      settings,
      agentPods,
      clusterLabels,
    }: StartOptions = {},
  ): Promise<WorldReplica> {
    const directory = createTextSource(typeof policies === 'string' ? policies : '');
    const name = `replica-${this.#replicas.length + 1}`;
    const all = { ...SETTINGS, name, ...settings };
    const clock = testClock();
    const running = await startReplica(all, {
      access: access ?? (await FileAccess.open(all, SILENT, clock)),
      store: store ?? createMemoryStore(clock, this.keys),
      source: typeof policies === 'string' ? directory : policies,
      podLabels,
      agentPods,
      clusterLabels,
      clock,
      scrapeClock,
      log,
      policiesRead: () => undefined,
    });
    const get = async (path: string): Promise<unknown> =>
      (await fetch(`http://127.0.0.1:${running.healthPort}${path}`)).json();
    const replica = Object.assign(running, {
      name,
      edit: (changed: string) => directory.set(changed),
      view: () => get('/v1/control') as Promise<ControlView>,
      shares: () => get('/v1/shares') as Promise<SharesView>,
    });
    this.#replicas.push(replica);
    return replica;
  }

  /** Stops every replica that still runs. */
  async close(): Promise<void> {
    await Promise.all(this.#replicas.map((replica) => replica.close()));
  }
}
