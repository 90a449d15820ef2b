// The program as Node gets it: dist/bundle/main.js, and beside it the files that it loads when they are needed.
// Why it has this form: docs/adr/0053-memory-and-start.md.

import { join } from 'node:path';
import type { BuildOptions, Plugin, PreRenderedChunk } from 'rolldown';
import { ETCD_CONTRACTS } from './etcd-contracts.ts';
import { sourceLinesFiles } from './source-lines-files.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The file that starts every command, from the root of a checkout, a package or an image. */
export const MAIN = 'dist/bundle/main.js';

/** An `import` of a module of Node reads all its exports, and so loads what they need. A `require` does not. */
const COMMON_JS: Plugin = {
  name: 'common-js',
  generateBundle() {
    this.emitFile({ type: 'asset', fileName: 'package.json', source: '{ "type": "commonjs" }\n' });
  },
};

/** docs/third-party-licenses.md says where the client of Kubernetes is. */
function fileNameOf({ moduleIds }: PreRenderedChunk): string {
  return moduleIds.some((id) => id.endsWith('/kubernetes-library.ts'))
    ? 'kubernetes-library.cjs'
    : '[name].cjs';
}

/** For rolldown's `build`: replaces `dist/bundle` under `root`. */
export function programBundle(root: string): BuildOptions {
  return {
    input: join(ROOT, 'cli/main.ts'),
    platform: 'node',
    plugins: [ETCD_CONTRACTS, COMMON_JS, sourceLinesFiles(ROOT)],
    experimental: { attachDebugInfo: 'none' },
    output: {
      ...{ dir: join(root, MAIN, '..'), cleanDir: true, chunkFileNames: fileNameOf },
      ...{ format: 'cjs', strict: true, sourcemap: 'hidden', sourcemapExcludeSources: true },
      // V8 keeps the text of a file, and with one character beyond Latin-1 in two bytes each. Names and lines stay, for stacks.
      comments: false,
      minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
    },
  };
}
