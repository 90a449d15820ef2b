// Parses store values defensively: any user of etcdctl may have written them.

import { mapOf } from '../../core/common/plain-value.ts';

/** The fields of a JSON object; none if the text is anything else. */
export function parseJsonMap(text: string): Readonly<Record<string, unknown>> {
  try {
    return mapOf(JSON.parse(text));
  } catch {
    return {};
  }
}
