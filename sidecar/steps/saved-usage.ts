// The step that sends a call only once its charge is on disk, so that not even a power failure refills a limit.

import type { FinalDecision } from '../../core/decide/decision.ts';
import { isDurable } from '../../core/key/durable-usage.ts';
import type {
  AdmissionStep,
  Objection,
  OpenAdmission,
  PendingCall,
  StepRun,
} from '../call/admission-step.ts';
import type { UsagePersistence } from '../call/usage-persistence.ts';

type Persistence = Pick<UsagePersistence, 'isShared' | 'sync' | 'denyUnsaved'>;

/** Creates the step. It must come after the steps that reserve. */
export function savedUsage(persistence: Persistence): AdmissionStep {
  return { begin: (admission) => (persistence.isShared ? new SavingRun(persistence, admission) : undefined) };
}

class SavingRun implements StepRun {
  readonly #persistence: Persistence;
  readonly #admission: OpenAdmission;
  /** The state of each reservation for which a sync was requested. */
  readonly #states = new WeakMap<FinalDecision, 'syncing' | 'saved' | 'failed'>();

  constructor(persistence: Persistence, admission: OpenAdmission) {
    this.#persistence = persistence;
    this.#admission = admission;
  }

  judge(): undefined {}

  confirm(): Objection | undefined {
    const { calls } = this.#admission;
    const added = calls.flatMap(durableReservationsOf).filter((each) => !this.#states.has(each));
    if (added.length > 0) void this.#sync(added);
    const findCall = (state: string): PendingCall | undefined =>
      calls.find(({ reservations }) =>
        reservations.some(({ decision }) => this.#states.get(decision) === state),
      );
    const failed = findCall('failed');
    if (failed !== undefined)
      return { kind: 'deny', call: failed, denial: this.#persistence.denyUnsaved(failed.caller.number()) };
    const call = findCall('syncing');
    return call && { kind: 'wait', call, waitsFor: 'disk' };
  }

  async #sync(reservations: readonly FinalDecision[]): Promise<void> {
    for (const each of reservations) this.#states.set(each, 'syncing');
    const state = (await this.#persistence.sync()) ? 'saved' : 'failed';
    for (const each of reservations) this.#states.set(each, state);
    this.#admission.wake();
  }
}

/** Slots and fast rates need no sync, because they are free again by the time that a machine has restarted. */
function durableReservationsOf({ reservations }: PendingCall): FinalDecision[] {
  return reservations
    .map(({ decision }) => decision)
    .filter(({ chain }) =>
      chain.rules.some((rule) => rule.isMachineWide && !rule.shadow && isDurable(rule.shape)),
    );
}
