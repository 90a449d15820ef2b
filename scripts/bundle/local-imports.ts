// Binds the imports of the sidecar's file to local constants. Rolldown reads an import from the exports object at every
// use. V8 stores an object with hundreds of properties as a hash table, so it could not inline helpers such as `isMap`.

import type { OutputChunk, Plugin } from 'rolldown';

const SIDECAR_FILE = 'sidecar.cjs';

/** The other two files that every sidecar loads, without `.cjs`. */
const IMPORTED_FILES = ['command', 'policy'];

/** Node defines these globals with a getter, which would run at every use. */
const GLOBALS = ' const { Buffer, process } = globalThis;';

/** For a CommonJS bundle, together with PLAIN_EXPORTS. Line numbers do not change. */
export const LOCAL_IMPORTS: Plugin = {
  name: 'local-imports',
  generateBundle(_, bundle) {
    const sidecar = bundle[SIDECAR_FILE];
    if (sidecar?.type !== 'chunk') throw new Error(`${SIDECAR_FILE} not found in the bundle`);
    let code = sidecar.code.replace('"use strict";', (directive) => directive + GLOBALS);
    for (const prefix of IMPORTED_FILES) {
      const [variable, file] = [`require_${prefix}`, `${prefix}.cjs`];
      const statement = `const ${variable} = require("./${file}");`;
      const imported = bundle[file];
      if (imported?.type !== 'chunk' || !hasFinalExports(imported) || !code.includes(statement))
        throw new Error(
          `failed to bind the imports from ${file}: it must be imported once, and export only constants`,
        );
      const names = new Set<string>();
      code = code.replace(new RegExp(`\\b${variable}\\.([\\w$]+)`, 'g'), (_use, name: string) => {
        names.add(name);
        return `${prefix}$${name}`;
      });
      const bindings = [...names].map((name) => `${name}: ${prefix}$${name}`).join(', ');
      code = code.replace(statement, () => `${statement} const { ${bindings} } = ${variable};`);
    }
    sidecar.code = code;
  },
};

/** Whether no export can change after the sidecar's file has imported this one: it has no getter, and no import cycle. */
function hasFinalExports({ code, imports }: OutputChunk): boolean {
  return !code.includes('Object.defineProperty(exports,') && !imports.includes(SIDECAR_FILE);
}
