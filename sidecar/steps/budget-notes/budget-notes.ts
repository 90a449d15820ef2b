// The step for budgets with `tellModelAtPercent`. Its work is in noted-call.ts, which is loaded only once it is needed.

import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { AdmissionStep, StepRun } from '../../call/admission-step.ts';
import type { Governor } from '../../call/governor.ts';
import type { RecordStore } from '../model-tools/record-store.ts';

/** `store` keeps the notes of conversations. */
export type NoteParts = { readonly store: RecordStore; readonly log: Pick<Log, 'error'> };

/** A fork follows its parent's request closely, so only recent requests matter. */
const MAX_UNNOTED = 4_096;

export function budgetNotes(governor: Governor, { store, log }: NoteParts): AdmissionStep {
  const { active } = governor;
  const memory = { store, unnoted: new BoundedMap<true>(MAX_UNNOTED) };
  let code: typeof import('./noted-call.ts') | undefined;
  let loading: Promise<void> | undefined;
  let isLoading = false;
  const load = async (): Promise<void> => {
    isLoading = true;
    try {
      code = await import('./noted-call.ts');
    } catch (error) {
      log.error('failed to load the code for tellModelAtPercent: models are not told', { error });
    }
    isLoading = false;
  };
  active.hasKeptNotes = !store.isEmpty;
  active.onChange(() => {
    if (active.writesBudgetNotes) loading ??= load();
  });
  return {
    begin: (admission) => {
      if (!active.writesBudgetNotes || admission.content.model === undefined) return undefined;
      if (isLoading) void loading?.then(() => admission.wake());
      let run: StepRun | undefined;
      return {
        judge: () => {
          const [call] = admission.calls;
          if (isLoading) return call && { kind: 'wait', call, waitsFor: 'lookup' };
          run ??= code && new code.NotedCall(governor, memory, admission);
          return run?.judge();
        },
        confirm: () => run?.confirm?.(),
        decided: (denial) => run?.decided?.(denial),
      };
    },
  };
}
