// Turns the source maps of a bundle into the tables that cli/launcher/source-lines.ts reads.

import { SourceMap, type SourceMapPayload } from 'node:module';
import { relative, resolve } from 'node:path';
import type { OutputChunk, Plugin } from 'rolldown';
import { SOURCE_LINES_ENDING, type SourceLines } from '../../cli/launcher/source-lines.ts';

/**
 * Returns a plugin that writes the source line tables. It needs `sourcemap: 'hidden'`. Source paths are relative to
 * `root`.
 */
export function sourceLinesFiles(root: string): Plugin {
  return {
    name: 'source-lines-files',
    generateBundle({ dir = '' }, bundle) {
      for (const chunk of Object.values(bundle)) {
        if (chunk.type !== 'chunk' || chunk.sourcemapFileName === null) continue;
        const { sources, places } = sourceLinesOf(chunk);
        const fromRoot = sources.map((source) => relative(root, resolve(dir, source)));
        const source = JSON.stringify({ sources: fromRoot, places } satisfies SourceLines);
        this.emitFile({ type: 'asset', fileName: chunk.fileName + SOURCE_LINES_ENDING, source });
        delete bundle[chunk.sourcemapFileName];
      }
    },
  };
}

function sourceLinesOf({ code, map }: OutputChunk): SourceLines {
  const payload = JSON.parse(String(map)) as SourceMapPayload;
  const entries = new SourceMap(payload);
  const places = code.split('\n').flatMap((text, line) => {
    const entry = entries.findEntry(line, Math.max(0, text.search(/\S/)));
    return 'originalSource' in entry
      ? [payload.sources.indexOf(entry.originalSource), entry.originalLine + 1, entry.originalColumn + 1]
      : [-1, 0, 0];
  });
  return { sources: payload.sources.map((source) => source ?? ''), places };
}
