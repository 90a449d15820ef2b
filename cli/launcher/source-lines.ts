// Stacks of bundled code name the source files. Node's own source maps would be in memory from the start: these are read for a stack.

import { readFileSync } from 'node:fs';

/** The file `NAME.lines.json` beside the bundled file NAME. */
export type SourceLines = {
  /** From the root of the repository. */
  readonly sources: readonly string[];
  /** Three numbers for each line of the bundled file, of where it begins: index in `sources` or -1, line, column. */
  readonly places: readonly number[];
};

/** What is added to the name of a bundled file. */
export const SOURCE_LINES_ENDING = '.lines.json';

const PLACE = /(?<=^ {4}at (?:.*? \(|async )?)(\/.+):(\d+):\d+(?=\)?$)/gm;

/** From now on, frames in the files of `folder` name source and line. A frame of which that is not known stays as it is. */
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
  Error.prepareStackTrace = (error, frames) => {
    // A message may hold lines that look like frames: only files of real ones are read.
    const files = new Set(frames.map((frame) => frame.getFileName()));
    return String(format(error, frames)).replace(PLACE, (place, file: string, line: string) =>
      files.has(file) && file.startsWith(folder) ? toSource(place, file, line) : place,
    );
  };
}

function readSourceLines(file: string): SourceLines | undefined {
  try {
    return JSON.parse(readFileSync(file + SOURCE_LINES_ENDING, 'utf8')) as SourceLines;
  } catch {
    return undefined;
  }
}
