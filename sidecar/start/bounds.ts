// Limits on the state that callers can create in one sidecar. These limits bound the sidecar's memory usage.

import { KEY_BOUNDS } from '../../core/key/key-table.ts';

export const DECIDER_BOUNDS = { ...KEY_BOUNDS, maxChains: 4_096 } as const;
