// Compares the dependencies that the manifests declare as shipped with the bundles' contents.

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { Component } from '../scripts/bundle/sbom.ts';

type Manifest = Readonly<Record<'dependencies' | 'devDependencies', Readonly<Record<string, string>>>>;
type Locked = { readonly version?: string; readonly dev?: true; readonly resolved?: string };

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');

const root: Manifest = JSON.parse(read('package.json'));
const shipped: Manifest = JSON.parse(read('scripts/bundled/package.json'));
const locked = Object.entries<Locked>(JSON.parse(read('package-lock.json')).packages);
const sbom: { readonly components: readonly Component[] } = JSON.parse(read('dist/bundle/sbom.cdx.json'));
const bundled = sbom.components.filter(({ purl }) => purl?.startsWith('pkg:npm/'));
const releases = bundled.map(({ name, version }) => `${name} ${version}`);

describe('the libraries in the bundles', () => {
  it('are each declared as shipped, or are a dependency of a declared library', () => {
    const declared = locked
      .filter(([, { dev }]) => !dev)
      .map(([path, { version }]) => `${path.split('node_modules/').at(-1)} ${version}`);
    const forTests = Object.entries(root.devDependencies).map((entry) => entry.join(' '));
    const undeclared = releases.filter((each) => !declared.includes(each) || forTests.includes(each));
    expect(undeclared, 'declare them in scripts/bundled/package.json, and run npm install').toEqual([]);
  });

  it('include every library that is declared as shipped', () => {
    const declared = Object.entries(shipped.dependencies).map((entry) => entry.join(' '));
    const unshipped = declared.filter((each) => !releases.includes(each));
    expect(unshipped, 'move them to the devDependencies of package.json').toEqual([]);
  });

  it('are not installed with the package', () => {
    expect(Object.keys(root).filter((key) => /dependencies$/i.test(key))).toEqual(['devDependencies']);
  });

  it('are the same in the SBOM and in the list of licences, each with its licence', () => {
    const listed = read('dist/bundle/licenses.txt').match(/(?<=^## )\S+ \d\S+ \(.+\)$/gm);
    const libraries = sbom.components.filter(({ type }) => type === 'library');
    expect(
      libraries.map(({ name, version, licenses }) => `${name} ${version} (${licenses?.[0].expression})`),
    ).toEqual(listed);
    expect(bundled.map(({ purl }) => purl)).toContain(
      `pkg:npm/%40preact/signals@${shipped.dependencies['@preact/signals']}`,
    );
  });
});

it.each([
  ['genai-prices', 'Pydantic Services Inc.'],
  ['litellm', 'Berri AI'],
  ['opencode-ai', 'opencode'],
  ['openclaw', 'OpenClaw Foundation'],
  ['hermes-agent', 'Nous Research'],
])('the data from %s comes with its copyright and licence', (name, holder) => {
  const notices = read('dist/bundle/licenses.txt').split(/^## /m);
  const notice = notices.find((each) => each.startsWith(`${name} `));
  expect(notice).toMatch(new RegExp(`^Copyright .*${holder}`, 'm'));
  expect(notice).toMatch(/^Permission is hereby granted[\s\S]+^SOFTWARE\.$/m);
});

it('the SBOM lists the Node version that the package downloads, and contains nothing build-specific', () => {
  expect(sbom.components.find(({ name }) => name === 'node')?.version).toBe(root.devDependencies.node);
  expect(JSON.stringify(sbom)).not.toMatch(/serialNumber|"timestamp"/);
});

it('the lock file contains no download URLs', () => {
  expect(locked.flatMap(([, { resolved }]) => resolved ?? [])).toEqual(['scripts/bundled']);
});
