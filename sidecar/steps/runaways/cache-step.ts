// The step that reports finished model calls to the "cache misses" rule. It never holds or denies a call.

import type { Call } from '../../../core/call/call.ts';
import { hashString } from '../../../core/common/hash-string.ts';
import type { ReportedCall, TurnLink } from '../../../core/runaways/cache-misses.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import {
  type AdmissionStep,
  type CallEnd,
  type EditableModelCall,
  onCallEnd,
} from '../../call/admission-step.ts';
import type { RunawayWatch } from './runaway-watch.ts';

/** Creates a step that watches every model call whose conversation turn was parsed. */
export function cacheMisses(watch: RunawayWatch, clock: Clock): AdmissionStep {
  return {
    begin: (admission) =>
      admission.content.model?.turn && {
        judge: () => undefined,
        decided: (denial) => {
          const [pending] = admission.calls;
          const { model } = admission.content;
          const link = model && linkOf(model);
          if (denial !== undefined || pending === undefined || link === undefined) return;
          // A later step may have changed the model, so the call is read only now.
          const { call } = pending.request;
          const price = model?.priceOf(call.model);
          if (price !== undefined)
            onCallEnd(pending, toCounter(watch, call, { link, price, sentMs: clock.nowMs() }));
        },
      },
  };
}

function linkOf({ turn, previousResponseId }: EditableModelCall): TurnLink | undefined {
  if (turn?.link === undefined || previousResponseId === undefined) return turn?.link;
  return { ...turn.link, previous: hashString(previousResponseId) };
}

/**
 * Returns the listener that counts a call's cache usage. It is a separate function, so that the closure does not retain
 * the request.
 */
function toCounter(
  watch: RunawayWatch,
  call: Call,
  sent: Omit<ReportedCall, 'scope' | 'usage'>,
): (end: CallEnd) => void {
  return (end) => {
    if (end === 'abandoned' || end.usage === undefined || end.estimated) return;
    const { usage } = end;
    const { tenant, agent, user, session, subagent, upstream, model } = call;
    // A router may map one requested model to several, each with its own cache.
    const names = [tenant, agent, user, session, subagent?.id, upstream, model, usage.model];
    watch.countCacheUsage(call, { ...sent, usage, scope: hashString(names.join('\n')) });
  };
}
