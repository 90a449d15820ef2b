// Publishes the policies of the source while this replica holds the publisher claim. Detects when source and registry
// differ.

import { isDeepStrictEqual } from 'node:util';
import type { PolicyLoad, PolicySource } from '../../core/policy/policy-source.ts';
import type { Clock, Timer } from '../../lib/runtime/clock.ts';
import type { Log } from '../../lib/runtime/log.ts';
import type { Steps } from '../../lib/runtime/slices.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { type Cluster, claimKey } from '../membership/cluster-layout.ts';
import {
  DocumentReader,
  type PolicyDocument,
  sortDocuments,
  toPublishedDocument,
} from './policy-document.ts';
import type { Registry, RegistryState } from './registry.ts';

export type PublisherOptions = {
  readonly registry: Pick<Registry, 'publish'>;
  readonly clock: Clock;
  readonly log: Log;
  /** Name of this replica. */
  readonly replica: string;
  /** The author of policy changes in the audit log. */
  readonly actor: string;
  readonly source: Pick<PolicySource, 'authors'>;
};

/** How the source compares with the active policies. `broken`: the source is invalid, at least in part. */
export type SourceState = 'unknown' | 'broken' | PublishPlan;

type SourcePolicies = { readonly documents: readonly PolicyDocument[]; readonly digest: string };
/**
 * The valid documents of a source. For `kept` and `standIns`, see `PolicyLoad`. The value `others` means that any missing policy may
 * be in an invalid file.
 */
type Loaded = {
  readonly documents: readonly string[];
  readonly kept: readonly string[] | 'others';
  readonly standIns?: readonly string[] | undefined;
};

/**
 * Changes made while this replica was down are published only after this delay, which gives other replicas time to
 * join.
 */
const SETTLE_MS = 5_000;

const RECONCILE_MS = 1_000;

/** The input of the decision. Each set of policies is given by its digest. */
export type PublishView = {
  /** The policies in this replica's source. */
  readonly own: string;
  /** The active policies; undefined before the first publication. */
  readonly active: string | undefined;
  /** True if the source changed after the last publication, while this replica was running. */
  readonly isEdited: boolean;
  /** The policies in the sources of the other running replicas. */
  readonly others: readonly string[];
  /** True if another replica's source was seen to hold the active policies, or if it is too early to know. */
  readonly isVouched: boolean;
};

/**
 * The publisher's decision. `in-force` means that the source's policies are already active. `differs` means that they
 * are not, and that a user must decide which policies are correct.
 */
type PublishPlan = 'in-force' | 'publish' | 'differs';

/** Reconciles source and registry whenever one of its inputs changes, and every second. */
export class Publisher {
  readonly #options: PublisherOptions;
  readonly #sinceMs: number;
  readonly #timer: Timer;
  readonly #reader = new DocumentReader();
  #loaded: Loaded | undefined;
  #source: SourcePolicies | undefined;
  #registry: RegistryState = { kind: 'empty' };
  #isRegistryKnown = false;
  #others: readonly string[] = [];
  #isEdited = false;
  #isVouched = false;
  /** The epoch of the publisher claim; undefined while another replica holds it. */
  #epoch: number | undefined;
  #publishing: Promise<void> | undefined;
  /** Digest of what this replica published last. */
  #published = '';
  #isFailing = false;
  #differsSinceMs: number | undefined;
  #isDifferenceLogged = false;
  #state: SourceState = 'unknown';

  constructor(options: PublisherOptions) {
    this.#options = options;
    this.#sinceMs = options.clock.nowMs();
    // The timer must not keep the process alive if the replica fails to start.
    this.#timer = options.clock.every(RECONCILE_MS, () => this.#reconcile());
  }

  get state(): SourceState {
    return this.#state;
  }

  /** Whether this replica is the publisher. */
  get isActive(): boolean {
    return this.#epoch !== undefined;
  }

  /** Digest of the policies in the source; empty while none of them is valid. */
  get digest(): string {
    return this.#source?.digest ?? '';
  }

  /** Validates a load in short steps, so that `setSource` takes little time. */
  prepare(load: PolicyLoad): Steps {
    return this.#reader.prepare(load.documents ?? []);
  }

  /** Updates the policies from the source. `isEdited` is true if the source changed while this replica was running. */
  setSource(load: PolicyLoad, isEdited: boolean): void {
    this.#isEdited = isEdited;
    const before = this.#loaded;
    this.#loaded = toLoaded(load);
    // Most updates from a cluster change only a status.
    if (!isDeepStrictEqual(this.#loaded, before)) this.#source = this.#readSource();
    this.#reconcile();
  }

  setRegistry(state: RegistryState): void {
    const active = activeDigestOf(state);
    if (active !== activeDigestOf(this.#registry)) {
      // If another replica has published, an earlier edit of this source is outdated.
      if (this.#isRegistryKnown && active !== this.#published) this.#isEdited = false;
      this.#isVouched = false;
    }
    this.#registry = state;
    this.#isRegistryKnown = true;
    // Re-read the source only if it falls back to active policies in place of invalid ones. In all other cases, the
    // source does not depend on the registry.
    if ((this.#loaded?.kept ?? []).length > 0) this.#source = this.#readSource();
    this.#reconcile();
  }

  setCluster({ members }: Cluster): void {
    const others = [...members].filter(([name]) => name !== this.#options.replica);
    this.#others = others.map(([, { policies }]) => policies);
    this.#reconcile();
  }

  /** Called when this replica becomes the publisher. */
  won(epoch: number): void {
    this.#epoch = epoch;
    this.#reconcile();
  }

  /** Called when this replica loses the publisher claim. */
  lost(): void {
    this.#epoch = undefined;
  }

  /** Resolves when no write is in progress. */
  async close(): Promise<void> {
    this.#timer.cancel();
    this.lost();
    await this.#publishing;
  }

  #readSource(): SourcePolicies | undefined {
    if (this.#loaded === undefined) return undefined;
    try {
      const { kept, standIns = [] } = this.#loaded;
      const valid = this.#reader.read(this.#loaded.documents);
      const saved = this.#savedDocuments(kept, valid);
      const neverValid = standIns
        .map(toPublishedDocument)
        .filter(({ policy }) => !saved.some((each) => each.policy === policy));
      const documents = sortDocuments([...valid, ...saved, ...neverValid]);
      return { documents, digest: digestOf(documents.map(({ text }) => text)) };
    } catch (error) {
      this.#options.log.error('failed to publish policies', { error });
      return undefined;
    }
  }

  /**
   * Returns the active documents that must be retained because their replacements are invalid. This version of Flyball
   * may be unable to parse the retained documents.
   */
  #savedDocuments(kept: Loaded['kept'], valid: readonly PolicyDocument[]): readonly PolicyDocument[] {
    if (kept.length === 0 || this.#registry.kind !== 'current') return [];
    const named = new Set(kept === 'others' ? valid.map(({ policy }) => policy) : kept);
    return this.#registry.policies.documents
      .map(toPublishedDocument)
      .filter(({ policy }) => (kept === 'others' ? !named.has(policy) : named.has(policy)));
  }

  #reconcile(): void {
    const nowMs = this.#options.clock.nowMs();
    const plan = this.#plan();
    if (plan === 'publish' && this.#epoch !== undefined) this.#publish(this.#epoch);
    // Another replica is the publisher, and its source lacks these policies.
    const isWaiting = plan === 'publish' && this.#epoch === undefined && this.#registry.kind === 'current';
    this.#state = isWaiting ? 'differs' : plan;
    if (plan !== 'unknown' && this.#loaded?.kept === 'others') this.#state = 'broken';
    if (this.#state !== 'differs') this.#differsSinceMs = undefined;
    else this.#differsSinceMs ??= nowMs;
    this.#logDifference(this.#differsSinceMs !== undefined && nowMs - this.#differsSinceMs >= SETTLE_MS);
  }

  /**
   * Logs when the source starts or stops differing from the active policies. Brief differences are ignored, because
   * they are normal while sources are updated one by one.
   */
  #logDifference(differs: boolean): void {
    if (differs === this.#isDifferenceLogged) return;
    this.#isDifferenceLogged = differs;
    const { log } = this.#options;
    if (differs) log.warn("this replica's policies are not active: another replica has different policies");
    else log.info("this replica's policies match the active policies again");
  }

  #plan(): SourceState {
    const active = activeDigestOf(this.#registry);
    if (!this.#isRegistryKnown || this.#registry.kind === 'doubtful') return 'unknown';
    if (this.#source === undefined) return 'broken';
    this.#isVouched ||= this.#others.some((digest) => digest === active);
    const isSettling = this.#options.clock.nowMs() - this.#sinceMs < SETTLE_MS;
    return planPublishing({
      own: this.#source.digest,
      active,
      isEdited: this.#isEdited,
      others: this.#others,
      isVouched: this.#isVouched || isSettling,
    });
  }

  #publish(epoch: number): void {
    if (this.#publishing !== undefined || this.#source === undefined) return;
    const { documents, digest } = this.#source;
    const { registry, actor, log, source } = this.#options;
    const claim = { kind: 'unchanged', key: claimKey('publisher'), modRevision: epoch } as const;
    this.#published = digest;
    this.#publishing = Promise.resolve(source.authors?.() ?? new Map<string, string>())
      .then((authors) => registry.publish({ documents, by: actor, authors, conditions: [claim] }))
      .then((published) => {
        this.#isFailing = false;
        if (published.kind === 'published') log.info('policies published', { revision: published.revision });
      })
      .catch((error: unknown) => {
        if (!this.#isFailing) log.error('policies cannot be published yet', { error });
        this.#isFailing = true;
      })
      .finally(() => {
        this.#publishing = undefined;
      });
  }
}

function toLoaded(load: PolicyLoad): Loaded | undefined {
  if (load.kind === 'loaded')
    return { documents: load.documents, kept: load.kept ?? [], standIns: load.standIns };
  const { documents = [] } = load;
  return documents.length === 0 ? undefined : { documents, kept: 'others' };
}

/**
 * Returns the digest of the active policies. Restored policies do not count, because the source has the changes that
 * were published after the backup.
 */
function activeDigestOf(state: RegistryState): string | undefined {
  return state.kind === 'current' && !state.policies.isRestored ? state.policies.digest : undefined;
}

// Decides whether this replica publishes the policies of its source.
//
// The sources of replicas may differ, by mistake or while a user updates them one at a time. In that case the active
// policies are left unchanged: a crash must not change policies, and two replicas must not keep overwriting each other.

/** Decides what the publisher does. */
export function planPublishing({ own, active, isEdited, others, isVouched }: PublishView): PublishPlan {
  if (own === active) return 'in-force';
  if (active === undefined || isEdited) return 'publish';
  // The source changed while this replica was down. The other sources may have had the same change by now.
  const isAgreed = others.length > 0 && others.every((other) => other === own);
  return isAgreed || !isVouched ? 'publish' : 'differs';
}
