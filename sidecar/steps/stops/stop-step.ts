// The step that denies a call regardless of cost, because a stop applies or its session is too old or too deeply
// nested.

import type { Call } from '../../../core/call/call.ts';
import { SessionBounds } from '../../../core/decide/session-bounds.ts';
import type { Denial } from '../../../core/denial/denial.ts';
import type { Mode } from '../../../core/policy/policy.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { ActiveRules } from '../../call/active-rules.ts';
import type { AdmissionStep, Objection, PendingCall } from '../../call/admission-step.ts';

export function sessionsAndStops(active: ActiveRules, clock: Clock): AdmissionStep {
  const bounds = new SessionBounds();
  const sessionDenialOf = (call: Call, mode: Mode): Denial | undefined =>
    bounds.denialOf(call, active.policies.sessions ?? [], mode, clock.wallMs());
  const denialOf = (call: Call): Denial | undefined =>
    active.stopDenialOf(call) ?? sessionDenialOf(call, 'Enforce');
  const hasSessions = (): boolean => (active.policies.sessions?.length ?? 0) > 0;
  const judge = (pending: readonly PendingCall[]): Objection | undefined => {
    for (const call of pending) {
      if (hasSessions()) bounds.begin(call.request.call, clock.wallMs());
      const denial = denialOf(call.request.call);
      if (denial !== undefined) return { kind: 'deny', call, denial };
      call.shadow = sessionDenialOf(call.request.call, 'Shadow');
    }
    return undefined;
  };
  return {
    begin: (admission) =>
      hasSessions() || active.stops.length > 0 ? { judge: () => judge(admission.calls) } : undefined,
    preview: ({ call }, later) => {
      const denial = denialOf(call);
      return denial === undefined ? later : { kind: 'deny', chain: later.chain, denial };
    },
  };
}
