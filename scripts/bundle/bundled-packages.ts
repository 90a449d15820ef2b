// Finds the npm packages whose code is in a bundle. The list of licences and the SBOM are both made from that.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { RolldownOutput } from 'rolldown';

export type BundledPackage = {
  /** The type in the package's purl. */
  readonly registry: 'npm' | 'pypi' | 'golang' | 'generic';
  readonly name: string;
  readonly version: string;
  /** An SPDX expression, if its manifest has one. */
  readonly license: string | undefined;
  /** The texts of its licence and notice files. */
  readonly notices: readonly string[];
};

/** The folder of the innermost package that a module is in. */
const PACKAGE_FOLDER = /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/;

const LICENSE_FILE = /^(?:licen[cs]e|notice|copying)\b/i;

/** Returns the bundled packages, deduplicated and sorted by name and version. */
export function findBundledPackages(bundles: readonly RolldownOutput[]): BundledPackage[] {
  const files = bundles.flatMap(({ output }) => output);
  const ids = files.flatMap((file) => (file.type === 'chunk' ? file.moduleIds : []));
  const packages = [...new Set(ids.flatMap((id) => PACKAGE_FOLDER.exec(id) ?? []))].map(readPackage);
  const byRelease = new Map(packages.map((each) => [`${each.name} ${each.version}`, each]));
  return [...byRelease].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, each]) => each);
}

/**
 * Renders licenses.txt, which is needed because a bundle has no comments. Each package gets a line `## NAME VERSION
 * (LICENSE)`, followed by its licence texts.
 */
export function toLicenseText(packages: readonly BundledPackage[]): string {
  return packages
    .flatMap(({ name, version, license, notices }) => [
      `## ${name} ${version} (${license ?? 'see below'})\n`,
      ...notices,
    ])
    .join('\n');
}

function readPackage(folder: string): BundledPackage {
  const { name, version, license }: BundledPackage = JSON.parse(
    readFileSync(join(folder, 'package.json'), 'utf8'),
  );
  return { registry: 'npm', name, version, license, notices: readNotices(folder) };
}

/** The texts of the licence and notice files in the folder of a package. */
export function readNotices(folder: string): string[] {
  return readdirSync(folder)
    .filter((file) => LICENSE_FILE.test(file))
    .map((file) => readFileSync(join(folder, file), 'utf8'));
}
