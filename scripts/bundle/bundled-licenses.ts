// Lists the npm packages whose code is in a bundle, with their licences. The bundle itself has no comments.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plugin } from 'rolldown';

/** The folder of the innermost package that a module is in. */
const PACKAGE_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/;

const LICENSE_FILE = /^(?:licen[cs]e|notice|copying)\b/i;

/** Writes licenses.txt beside the bundle. Each package has a line `## NAME VERSION (LICENSE)`, and then its texts. */
export const BUNDLED_LICENSES: Plugin = {
  name: 'bundled-licenses',
  generateBundle(_options, bundle) {
    const ids = Object.values(bundle).flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []));
    const folders = new Set(ids.flatMap((id) => PACKAGE_FOLDER.exec(id) ?? []));
    const sections = new Set([...folders].map(sectionOf));
    this.emitFile({ type: 'asset', fileName: 'licenses.txt', source: [...sections].sort().join('\n') });
  },
};

function sectionOf(folder: string): string {
  const read = (file: string): string => readFileSync(join(folder, file), 'utf8');
  const { name, version, license } = JSON.parse(read('package.json')) as Record<string, string | undefined>;
  const texts = readdirSync(folder)
    .filter((file) => LICENSE_FILE.test(file))
    .map(read);
  return [`## ${name} ${version} (${license ?? 'see below'})\n`, ...texts].join('\n');
}
