// Values in the store are JSON, and anybody with etcdctl may have written them.

import { mapOf } from '../../core/common/plain-value.ts';

/** The fields of a JSON object; none where the text is something else. */
export function parseJsonMap(text: string): Readonly<Record<string, unknown>> {
  try {
    return mapOf(JSON.parse(text));
  } catch {
    return {};
  }
}
