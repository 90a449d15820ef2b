// Reports a stop or resume that has taken effect.

import type { StopAction } from '../../core/stops/stop-action.ts';
import type { AdminListener } from '../../lib/admin/admin-event.ts';
import type { Log } from '../../lib/runtime/log.ts';

/** Logs the action, and passes it to the listener. */
export function announceStop(action: StopAction, log: Pick<Log, 'warn'>, listener: AdminListener): void {
  log.warn('stops have changed', {
    command: action.kind,
    name: action.by,
    value: JSON.stringify(action.target),
  });
  listener.onAdminEvent?.({ kind: 'stop', action });
}
