// Finds the model that draws for the `image_generation` tool of a response. Its usage does not name it.

import type { Steps } from '../../../../lib/runtime/slices.ts';
import { readObjectInSteps } from '../../json/json-fields.ts';
import { JsonKeyTable } from '../../json/json-keys.ts';
import type { JsonScan } from '../../json/json-scan.ts';
import { readText } from '../../read-request/request-fields.ts';

const KEYS = new JsonKeyTable(['type', 'model']);

/** `scan` is at the list of tools. Undefined if no such tool names a model. */
export function* imageModelIn(scan: JsonScan): Steps<string | undefined> {
  scan.enterArray();
  while (scan.nextItem()) {
    const tool: { type?: string | undefined; model?: string | undefined } = {};
    yield* readObjectInSteps(scan, KEYS, (name) => {
      tool[name] = readText(scan);
    });
    if (tool.type === 'image_generation') return tool.model;
    if (scan.isDue()) yield;
  }
  return undefined;
}
