// Recognizes and edits an MCP server's results. They are recognized by shape, because on a resumed stream they arrive
// without their request.

import { isMap } from '../../core/common/plain-value.ts';
import { applySplices, type Splice } from '../protocol/json/body-splice.ts';
import { parseJson } from '../protocol/json/json.ts';
import { JsonKeyTable } from '../protocol/json/json-keys.ts';
import { JsonScan } from '../protocol/json/json-scan.ts';
import { LIMITS_RESOURCE } from './limits-resource.ts';

const KEYS = new JsonKeyTable(['result', 'tools', 'resources', 'nextCursor', 'content']);
const OPEN_ARRAY = 0x5b;
const OPEN_OBJECT = 0x7b;
const QUOTE = 0x22;

/** Fields in the results of `initialize`, `server/discover`, `tools/list` and `tools/call`. */
const RESULT_FIELDS = ['protocolVersion', 'supportedVersions', 'tools', 'content'];

type Item = {
  readonly start: number;
  readonly end: number;
  readonly value: Readonly<Record<string, unknown>>;
};

/** `end` is the offset of its closing bracket. */
type List = { readonly items: readonly Item[]; readonly end: number };

/** Whether only an MCP server would send this. False for a service that echoes a request. */
export function isMcpResult(bytes: Buffer): boolean {
  const messages = [parseJson(bytes)].flat();
  return (
    messages.length > 0 &&
    messages.every((message) => {
      if (!isMap(message) || message.jsonrpc !== '2.0' || 'method' in message) return false;
      const { result } = message;
      return isMap(result) && RESULT_FIELDS.some((field) => field in result);
    })
  );
}

/**
 * Removes hidden tools from a message or batch, and adds the limits to the last page of resources. All other bytes
 * stay. Returns the same buffer if nothing changes or it cannot be parsed.
 */
export function editLists(bytes: Buffer, isHidden: (tool: string) => boolean): Buffer {
  const scan = new JsonScan(bytes);
  const splices: Splice[][] = [];
  const editMessage = (): void => {
    for (const key of keysOf(scan)) {
      if (key === 'result') splices.push(editResult(scan, isHidden));
      else scan.skip();
    }
  };
  if (scan.peek() === OPEN_ARRAY && scan.enterArray()) while (scan.nextItem()) editMessage();
  else editMessage();
  return scan.atEnd() ? applySplices(bytes, splices.flat()) : bytes;
}

function editResult(scan: JsonScan, isHidden: (tool: string) => boolean): Splice[] {
  const lists: { tools?: List; resources?: List } = {};
  let hasMore = false;
  let isOfCall = false;
  for (const key of keysOf(scan)) {
    hasMore ||= key === 'nextCursor' && scan.peek() === QUOTE;
    isOfCall ||= key === 'content';
    if ((key === 'tools' || key === 'resources') && scan.peek() === OPEN_ARRAY) lists[key] = readList(scan);
    else scan.skip();
  }
  if (isOfCall) return [];
  if (lists.tools !== undefined) return removeTools(lists.tools, isHidden);
  return lists.resources === undefined || hasMore ? [] : appendLimits(lists.resources);
}

/**
 * Yields the keys of the next object, undefined for unknown ones. The caller consumes each value. A non-object is
 * skipped.
 */
function* keysOf(scan: JsonScan): Generator<(typeof KEYS.names)[number] | undefined> {
  if (scan.peek() !== OPEN_OBJECT) scan.skip();
  else if (scan.enterObject()) while (scan.nextKey()) yield KEYS.names[scan.keyIn(KEYS)];
}

function readList(scan: JsonScan): List {
  const items: Item[] = [];
  scan.enterArray();
  while (scan.nextItem()) {
    const start = scan.pos;
    scan.skip();
    const value = parseJson(scan.bytes.subarray(start, scan.pos));
    items.push({ start, end: scan.pos, value: isMap(value) ? value : {} });
  }
  return { items, end: scan.pos - 1 };
}

function removeTools({ items }: List, isHidden: (tool: string) => boolean): Splice[] {
  const hidden = items.map(({ value: { name } }) => typeof name === 'string' && isHidden(name));
  const lastKept = hidden.lastIndexOf(false);
  return items.flatMap(({ start, end }, index) => {
    if (!hidden[index]) return [];
    // Remove one comma with each tool: the following one or, after the last kept tool, the preceding one.
    const at = index < lastKept ? start : (items[index - 1]?.end ?? start);
    const to = index < lastKept ? (items[index + 1]?.start ?? end) : end;
    return [{ at, removedBytes: to - at, inserted: '' }];
  });
}

function appendLimits({ items, end }: List): Splice[] {
  if (items.some(({ value }) => value.uri === LIMITS_RESOURCE.uri)) return [];
  return [
    { at: end, removedBytes: 0, inserted: (items.length > 0 ? ',' : '') + JSON.stringify(LIMITS_RESOURCE) },
  ];
}
