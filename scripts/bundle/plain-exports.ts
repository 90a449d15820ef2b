// Exports constants as plain properties. Rolldown writes a getter for each, and a sidecar has hundreds of them.

import type { Plugin } from 'rolldown';

/** Matches rolldown's export of a variable. These are the last statements of a file. */
const GETTER =
  /^Object\.defineProperty\(exports, ["']([\w$]+)["'], \{\s+enumerable: true,\s+get: function ?\(\) \{\s+return ([\w$]+);\s+\}\s+\}\);$/gm;

/** Matches a top-level declaration of a constant, function or class. Rolldown writes a class as a `var`. */
const CONSTANT = /^(?:const |(?:async )?function\*? |var (?=[\w$]+ = class\b))([\w$]+)/gm;

/**
 * A plugin for CommonJS bundles that replaces export getters with plain properties. Mutable variables keep their
 * getters, and so do files that contain third-party code.
 */
export const PLAIN_EXPORTS: Plugin = {
  name: 'plain-exports',
  renderChunk(code, { moduleIds }) {
    if (moduleIds.some((id) => id.includes('/node_modules/'))) return null;
    const constants = new Set(Array.from(code.matchAll(CONSTANT), ([, name]) => name));
    const plain: string[] = [];
    const rest = code.replace(GETTER, (getter, name: string, variable: string) => {
      if (!constants.has(variable)) return getter;
      plain.push(`${name}: ${variable}`);
      return '';
    });
    if (plain.length === 0) return null;
    // Source lines do not move, so no source map is needed. One statement per export would allocate 0.3 MiB more.
    return { code: `${rest}\nObject.assign(exports, { ${plain.join(', ')} });`, map: null };
  },
};
