// Removes the indentation of the bundle. V8 keeps the source of every loaded file, and 4 % of a sidecar's is indentation.

import type { Plugin } from 'rolldown';

/**
 * Rolldown indents with tabs, and our sources with spaces, so the lines of a template literal are not affected. Files
 * with code of packages are left unchanged. Must run after `sourceLinesFiles`, which needs the original columns.
 */
export const NO_INDENTATION: Plugin = {
  name: 'no-indentation',
  generateBundle(_, bundle) {
    for (const chunk of Object.values(bundle))
      if (chunk.type === 'chunk' && !chunk.moduleIds.some((id) => id.includes('/node_modules/')))
        chunk.code = chunk.code.replace(/^\t+/gm, '');
  },
};
