// The control plane as a whole: what every replica says of itself, and of the limits that it owns.

import { isMap } from '../../core/common/plain-value.ts';
import { SHARDS } from '../../core/lease/protocol/shard.ts';
import type { KeyView } from '../../core/view/limit-view.ts';
import type { ControlView } from '../../operator/control-view.ts';
import type { LeaseView, SharesView, ShareView } from '../../operator/shares-view.ts';
import { ask } from '../command/view-client.ts';
import { LONG_MS, longMissing } from './missing-sidecars.ts';

type Answer = { readonly control: ControlView; readonly shares: SharesView };

/** One replica among the others. */
export type ReplicaRow = ControlView['replicas'][number] & {
  /** False: nothing is known of the limits that it owns. */
  readonly answers: boolean;
  /** Shards that it serves, or owns where it does not answer. */
  readonly shards: number;
  /** Connected to it; undefined where it does not answer. */
  readonly sidecars: number | undefined;
};

/** A sidecar that went without a word. */
export type MissingRow = {
  readonly sidecar: string;
  readonly missingMs: number;
  /** Those that miss it. */
  readonly replicas: readonly string[];
  /** It has kept others from a part of a limit for a minute or more: `flyball forget` frees that, if it is dead. */
  readonly isHolding: boolean;
};

export type ControlPlaneView = {
  /** Of the policies in force; 0 before the first. */
  readonly revision: number;
  readonly replicas: readonly ReplicaRow[];
  /** Replicas that etcd does not answer, and for how long, where they tell. */
  readonly withoutEtcd: readonly { readonly replica: string; readonly silentMs: number | undefined }[];
  /** Shards that nobody serves. */
  readonly ownerless: number;
  readonly missing: readonly MissingRow[];
  /** The most used first. */
  readonly limits: readonly (KeyView & { readonly owner: string })[];
  readonly omittedKeys: number;
  readonly shares: readonly ShareView[];
  readonly omittedShares: number;
  readonly leases: readonly LeaseView[];
  readonly omittedLeases: number;
};

/**
 * Asks the replicas at these addresses, and those that they know of and that run on this machine: a replica tells its views to no
 * other. Undefined when none answers. Never rejects.
 */
export async function askControlPlane(given: readonly URL[]): Promise<ControlPlaneView | undefined> {
  const first = await askAll(given);
  const known = new Set(first.map(({ control }) => control.replica));
  const others = membersOf(first).filter(({ name }) => !known.has(name));
  const second = await askAll(others.map(({ healthPort }) => new URL(`http://127.0.0.1:${healthPort}`)));
  const answers = new Map([...first, ...second].map((answer) => [answer.control.replica, answer]));
  return answers.size === 0 ? undefined : toControlPlaneView([...answers.values()]);
}

/** Puts the answers of different replicas together. */
export function toControlPlaneView(answers: readonly Answer[]): ControlPlaneView {
  const replicas = membersOf(answers).map((member) => toReplica(member, answers));
  // One that serves nothing takes no reports: what it remembers is old, and every sidecar would seem silent.
  const owners = answers.filter(({ control }) => control.shards.some(({ state }) => state === 'serving'));
  const views = owners.map(({ shares }) => shares);
  const controls = answers.map(({ control }) => control);
  const sum = (count: (view: SharesView) => number): number =>
    views.reduce((total, view) => total + count(view), 0);
  return {
    revision: Math.max(...answers.map(({ control }) => control.policies?.revision ?? 0)),
    replicas,
    withoutEtcd: controls
      .filter(({ store }) => store === 'silent')
      .map(({ replica, storeSilentMs }) => ({ replica, silentMs: storeSilentMs })),
    ownerless: Math.max(0, SHARDS - replicas.reduce((total, { shards }) => total + shards, 0)),
    // An owner sets a part aside also for a sidecar that it has never seen.
    missing: missingAt(controls, new Set([...views.flatMap(silentHolders), ...longMissing(controls).keys()])),
    limits: owners
      .flatMap(({ control, shares }) => shares.limits.map((limit) => ({ ...limit, owner: control.replica })))
      .sort((a, b) => b.usedPercent - a.usedPercent),
    omittedKeys: sum(({ omittedKeys }) => omittedKeys),
    shares: views
      .flatMap(({ shares }) => shares)
      .sort((a, b) => b.running + b.waiting - a.running - a.waiting),
    omittedShares: sum(({ omittedShares }) => omittedShares),
    leases: views.flatMap(({ leases }) => leases).sort((a, b) => b.perSecond - a.perSecond),
    omittedLeases: sum(({ omittedLeases }) => omittedLeases),
  };
}

async function askAll(addresses: readonly URL[]): Promise<Answer[]> {
  return (await Promise.all(addresses.map(askReplica))).flatMap((answer) => answer ?? []);
}

async function askReplica(address: URL): Promise<Answer | undefined> {
  const [control, shares] = await Promise.all([ask(address, '/v1/control'), ask(address, '/v1/shares')]);
  if (control.kind !== 'answered' || shares.kind !== 'answered') return undefined;
  if (!isControlView(control.body) || !isSharesView(shares.body)) return undefined;
  return { control: control.body, shares: shares.body };
}

/** Only a replica answers so; of its version the rest follows. */
function isControlView(body: unknown): body is ControlView {
  return isMap(body) && typeof body.replica === 'string' && Array.isArray(body.replicas);
}

function isSharesView(body: unknown): body is SharesView {
  return isMap(body) && Array.isArray(body.limits) && Array.isArray(body.leases);
}

/** All replicas that any of them knows. */
function membersOf(answers: readonly Answer[]): ControlView['replicas'] {
  const members = answers.flatMap(({ control }) => control.replicas);
  return [...new Map(members.map((member) => [member.name, member])).values()];
}

/** What a replica serves it knows best; of one that is silent the others know what it owns. */
function toReplica(member: ControlView['replicas'][number], answers: readonly Answer[]): ReplicaRow {
  const own = answers.find(({ control }) => control.replica === member.name)?.control;
  const shards = (own ?? answers[0]?.control)?.shards ?? [];
  const isServed = (state: string | undefined): boolean => own === undefined || state === 'serving';
  return {
    ...member,
    answers: own !== undefined,
    shards: shards.filter(({ owner, state }) => owner === member.name && isServed(state)).length,
    sidecars: own?.sidecars.length,
  };
}

/** One row for each sidecar, the longest missing first. */
function missingAt(controls: readonly ControlView[], holders: ReadonlySet<string>): MissingRow[] {
  const rows = new Map<string, MissingRow>();
  for (const { replica, missing } of controls) {
    for (const { namespace, name, missingMs } of missing) {
      const sidecar = `${namespace}/${name}`;
      const known = rows.get(sidecar);
      const replicas = [...(known?.replicas ?? []), replica];
      const longestMs = Math.max(missingMs, known?.missingMs ?? 0);
      const isHolding = longestMs >= LONG_MS && holders.has(sidecar);
      rows.set(sidecar, { sidecar, missingMs: longestMs, replicas, isHolding });
    }
  }
  return [...rows.values()].sort((a, b) => b.missingMs - a.missingMs);
}

/** Sidecars that have something and have not reported for long. A live one may have the same name. */
function silentHolders({ shares, leases }: SharesView): string[] {
  const holders = [
    ...shares.filter(({ running }) => running > 0),
    ...leases.filter(({ perSecond, burst }) => perSecond + burst > 0),
  ];
  return holders.filter(({ silentMs }) => silentMs >= LONG_MS).map(({ sidecar }) => sidecar);
}
