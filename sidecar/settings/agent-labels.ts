// The labels that policy selectors match against.

import type { Selectable } from '../../core/policy/plan.ts';
import { NAMESPACE_NAME_LABEL } from '../../core/policy/value/selector.ts';
import type { SidecarSettings } from './settings.ts';

/** Returns the agent labels and the namespace labels for this process. */
export function agentLabels(
  settings: Pick<SidecarSettings, 'labels' | 'namespace' | 'namespaceLabels'>,
): Selectable {
  return {
    labels: Object.fromEntries(settings.labels ?? []),
    namespaceLabels: {
      ...Object.fromEntries(settings.namespaceLabels ?? []),
      [NAMESPACE_NAME_LABEL]: settings.namespace,
    },
  };
}
