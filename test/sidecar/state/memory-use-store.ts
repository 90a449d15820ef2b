// An in-memory usage store, used as the reference in contract tests.

import type { BucketName, UseRecord } from '../../../core/key/durable-use.ts';
import type { UseStore } from '../../../sidecar/state/use-store.ts';

function nameOf({ ruleId, kind, key }: BucketName): string {
  return JSON.stringify([ruleId, kind, key]);
}

export function createMemoryUseStore(): UseStore {
  const records = new Map<string, UseRecord>();
  return {
    load: () => [...records.values()],
    save: (due) => {
      for (const name of due.forgotten) records.delete(nameOf(name));
      for (const record of due.records) records.set(nameOf(record), record);
    },
    close: () => undefined,
  };
}
