// Parses store values defensively: any user of etcdctl may have written them.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';

/** The fields of a JSON object; none if the text is anything else. */
export function parseJsonMap(text: string): Readonly<Record<string, unknown>> {
  return mapOf(parseJsonText(text));
}
