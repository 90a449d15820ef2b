// Records an event for each annotation of a claim that its pod ignores. A new pod would have applied the annotation, or
// been rejected for it.

import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Lifecycle } from '../../../lib/runtime/lifecycle.ts';
import type { Events } from '../api/events.ts';
import type { ClusterWatch } from './cluster-watch.ts';

const SEARCH_MS = 2_500;

/** Searches until the lifecycle stops. Only the publisher records events. */
export function reportIgnoredAnnotations(
  options: {
    readonly clock: Clock;
    readonly events: Pick<Events, 'record'>;
    readonly watch: Pick<ClusterWatch, 'pods'>;
    state(): { readonly isPublisher: boolean };
  },
  lifecycle: Lifecycle,
): void {
  const timer = options.clock.every(SEARCH_MS, () => {
    if (!options.state().isPublisher) return;
    for (const { namespace, name, uid, claim, hasEnded } of options.watch.pods.values()) {
      if (claim === undefined || hasEnded) continue;
      for (const message of claim.problems)
        options.events.record(
          { apiVersion: 'v1', kind: 'Pod', namespace, name, uid },
          { type: 'Warning', reason: 'AnnotationIgnored', message },
        );
    }
  });
  lifecycle.onStop('search for ignored annotations', () => timer.cancel(), 0);
}
