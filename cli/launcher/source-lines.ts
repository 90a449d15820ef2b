// Maps stack frames in bundled code to source files. Node's own source maps are not used, because they stay in memory
// from startup. These tables are read only when a stack trace needs them.

import { readFileSync } from 'node:fs';

/** The file `NAME.lines.json` beside the bundled file NAME. */
export type SourceLines = {
  /** Paths relative to the root of the repository. */
  readonly sources: readonly string[];
  /** Three numbers per line of the bundled file: the index into `sources` (or -1), the source line, and the column. */
  readonly places: readonly number[];
};

/** The suffix that is appended to the name of a bundled file. */
export const SOURCE_LINES_ENDING = '.lines.json';

const PLACE = /(?<=^ {4}at (?:.*? \(|async )?)(\/.+):(\d+):\d+(?=\)?$)/gm;

/**
 * Installs a stack trace formatter that maps frames in `folder` to their source file and line. Unmapped frames are
 * unchanged.
 */
export function nameSourcesInStacks(folder: string): void {
  const tables = new Map<string, SourceLines | undefined>();
  const toSource = (place: string, file: string, line: string): string => {
    if (!tables.has(file)) tables.set(file, readSourceLines(file));
    const table = tables.get(file);
    const at = (Number(line) - 1) * 3;
    const [index = -1, sourceLine, column] = table?.places.slice(at, at + 3) ?? [];
    const source = table?.sources[index];
    return source === undefined ? place : `${source}:${sourceLine}:${column}`;
  };
  const format = Error.prepareStackTrace;
  const prepare: typeof format = (error, frames) => {
    // Read tables only for the files in real frames, because an error message may contain lines that look like frames.
    const files = new Set(frames.map((frame) => frame.getFileName()));
    return String(format(error, frames)).replace(PLACE, (place, file: string, line: string) =>
      files.has(file) && file.startsWith(folder) ? toSource(place, file, line) : place,
    );
  };
  // Use Reflect.set, because an assignment would throw under --frozen-intrinsics.
  Reflect.set(Error, 'prepareStackTrace', prepare);
}

function readSourceLines(file: string): SourceLines | undefined {
  try {
    return JSON.parse(readFileSync(file + SOURCE_LINES_ENDING, 'utf8')) as SourceLines;
  } catch {
    return undefined;
  }
}
