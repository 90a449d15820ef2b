// An in-memory usage store, used as the reference in contract tests.

import type { BucketName, UsageRecord } from '../../../core/key/durable-usage.ts';
import type { UsageStore } from '../../../sidecar/state/usage-store.ts';

function nameOf({ ruleId, kind, key }: BucketName): string {
  return JSON.stringify([ruleId, kind, key]);
}

export function createMemoryUseStore(): UsageStore {
  const records = new Map<string, UsageRecord>();
  return {
    load: () => [...records.values()],
    save: (due) => {
      for (const name of due.forgotten) records.delete(nameOf(name));
      for (const record of due.records) records.set(nameOf(record), record);
    },
    close: () => undefined,
  };
}
