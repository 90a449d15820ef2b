// Other readings of a call's tool and path. A server may ignore letter case, decode the path, or take the tool from a
// later segment. A condition is true if it is true for the call as sent or for any of these readings.

import type { Call } from '../../call/call.ts';
import { writtenToolOf } from '../../call/tool-name.ts';

/** What an expression says about tools and paths. */
export type WrittenNames = {
  /** The strings that it compares `call.tool` with. */
  readonly tools: readonly string[];
  /** Its strings that may be part of a tool's name or a path. */
  readonly texts: readonly string[];
  readonly readsTool: boolean;
  readonly readsPath: boolean;
};

/** Returns a function that lists the readings of a call that differ from it, in the expression's own spelling. */
export function otherReadingsOf({
  tools,
  texts,
  readsTool,
  readsPath,
}: WrittenNames): (call: Call) => Call[] {
  if (!readsTool && !readsPath) return () => [];
  const respell = respellerOf(texts);
  const named = tools.map((tool) => ({ tool, lower: tool.toLowerCase() }));
  return (call) => {
    const path = readsPath ? respell(toPlainPath(call.path)) : call.path;
    const written = writtenToolOf(call);
    const ownTool = readsTool ? respell(written) : written;
    // Only a call over HTTP has a path. Its segments are in lower case already.
    const segments = call.path === '' ? [] : named.filter(({ lower }) => call.toolNames.includes(lower));
    return [ownTool, ...segments.map(({ tool }) => tool)]
      .filter((tool) => tool !== written || path !== call.path)
      .map((tool) => ({ ...call, tool, path }));
  };
}

/** Returns a function that gives each of `texts` its written letter case wherever it occurs. */
function respellerOf(texts: readonly string[]): (value: string) => string {
  const byLower = new Map(texts.filter((text) => text !== '').map((text) => [text.toLowerCase(), text]));
  if (byLower.size === 0) return (value) => value;
  const longestFirst = [...byLower.values()].sort((a, b) => b.length - a.length);
  const pattern = new RegExp(
    longestFirst.map((text) => text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('|'),
    'gi',
  );
  return (value) =>
    value.replace(pattern, (found) =>
      texts.includes(found) ? found : (byLower.get(found.toLowerCase()) ?? found),
    );
}

/** Decodes ASCII escapes, and removes the parameters of segments and repeated slashes. */
function toPlainPath(path: string): string {
  return path
    .replace(/%[2-7][\da-f]/gi, (escaped) => decodeURIComponent(escaped))
    .replace(/;[^/]*/g, '')
    .replace(/\/{2,}/g, '/');
}
