// Bundles the web UI for the browser: index.html, page.js and page.css.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { BuildOptions, Plugin } from 'rolldown';

const ROOT = join(import.meta.dirname, '../..');
const SOURCE = join(ROOT, 'web/browser');
/** Stylesheets in cascade order. */
const STYLES = ['base', 'header', 'overview', 'tables', 'dialogs'];
const LICENCES =
  '/*! Has Preact (c) 2015-present Jason Miller, and Signals (c) 2022-present Preact Team. MIT licence: docs/reference/third-party-licenses.md */';

const read = (file: string): string => readFileSync(join(SOURCE, file), 'utf8');

const pageFiles: Plugin = {
  name: 'page-files',
  generateBundle() {
    const styles = STYLES.map((name) => read(`styles/${name}.css`));
    this.emitFile({ type: 'asset', fileName: 'index.html', source: read('index.html') });
    this.emitFile({ type: 'asset', fileName: 'page.css', source: styles.join('\n') });
  },
};

/** Returns the rolldown build options that write the three web UI files to `dist/dashboard` under `root`. */
export function pageBundle(root: string): BuildOptions {
  return {
    input: join(SOURCE, 'main.tsx'),
    platform: 'browser',
    plugins: [pageFiles],
    // Ignore tsconfig.json, whose references would have to be resolved first.
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' } },
    output: {
      dir: join(root, 'dist/dashboard'),
      entryFileNames: 'page.js',
      minify: true,
      postBanner: LICENCES,
    },
  };
}
