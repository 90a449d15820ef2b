// The labels that policy selectors match against.

import type { Selectable } from '../../core/policy/plan.ts';
import { NAMESPACE_NAME_LABEL } from '../../core/policy/value/selector.ts';
import type { SidecarSettings } from './settings.ts';

/** The labels of the agents of this process, and those of their namespace. */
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
