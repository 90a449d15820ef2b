// Modules that most processes never use are loaded when one of their exports is first read. The sources import them as usual.

import type { Plugin } from 'rolldown';

/** The packages for which that is so, by the name of the entry that the bundle must have for each. */
export const LATE_PACKAGES = { cel: '@marcbachmann/cel-js', pino: 'pino' };

/** As rolldown writes the import of what is not in the bundle. */
const IMPORT = /^let ([\w$]+) = (require\("[^"]+"\));$/gm;

/** For a CommonJS bundle. It covers Node's own modules and LATE_PACKAGES, where only their exports are used, by name. */
export const ON_FIRST_USE: Plugin = {
  name: 'on-first-use',
  resolveId: {
    filter: { id: new RegExp(`^(?:${Object.values(LATE_PACKAGES).join('|')})$`) },
    handler(source, importer) {
      const [entry] = Object.entries(LATE_PACKAGES).find(([, name]) => name === source) ?? [];
      return importer === undefined ? null : { id: `./${entry}.cjs`, external: 'absolute' };
    },
  },
  // No line moves.
  renderChunk: (code) => ({ code: withLateImports(code), map: null }),
};

/** The first read puts the module in the place of the proxy, so later ones cost nothing. */
function withLateImports(code: string): string {
  return code.replace(IMPORT, (statement, variable: string, required: string) => {
    const asWhole = new RegExp(`(?<![\\w$.:"])${variable.replaceAll('$', '\\$')}(?![\\w$.])`, 'g');
    // The statement itself is one. A proxy that is handed on would stay a proxy.
    if (code.match(asWhole)?.length !== 1) return statement;
    return `let ${variable} = new Proxy({}, { get: (_, name) => (${variable} = ${required})[name] });`;
  });
}
