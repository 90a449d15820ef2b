// package.json defines Flyball's version, and these files must match it.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { findProblems } from '../../scripts/release/release-build.ts';
import { IMAGE, LOCAL_REGISTRY, VERSION } from '../../scripts/release/version.ts';

it.each([
  ['package-lock.json', `\n  "version": "${VERSION}",`],
  ['helm/flyball/Chart.yaml', `\nversion: ${VERSION}\nappVersion: ${VERSION}\n`],
  ['deploy/container/Containerfile', `\nARG IMAGE=${IMAGE}\n`],
  ['deploy/compose/compose.yaml', ` image: ${IMAGE}\n`],
  ['examples/kubernetes/agents.yaml', ` image: ${LOCAL_REGISTRY}/flyball-examples:${VERSION}\n`],
  ['examples/service/dependencies.yaml', ` image: ${LOCAL_REGISTRY}/flyball-examples:${VERSION}\n`],
  ['examples/kubernetes/provider.yaml', ` image: ${LOCAL_REGISTRY}/flyball-examples:${VERSION}\n`],
  ['clients/typescript/package.json', `\n  "version": "${VERSION}",`],
  ['clients/python/pyproject.toml', `\nversion = "${VERSION}"\n`],
  ['docs/reference/compatibility.md', `| this version | ${VERSION} |`],
  ['docs/guides/your-own-code.md', `flyball-client-${VERSION}.tgz`],
  ['docs/guides/your-own-code.md', `flyball_client-${VERSION}-py3`],
])('%s has the same version as the package', (file, text) => {
  expect(readFileSync(new URL(`../../${file}`, import.meta.url), 'utf8')).toContain(text);
});

it.each(['example.com', 'localhost', 'registry:5000', '127.0.0.1:5000/a/b-c', 'eu.example.com/my_team'])(
  'a release can be built for %s',
  (registry) => {
    expect(findProblems(registry, 'https://example.com/v1/')).toEqual([]);
  },
);

it.each([
  '',
  'platform',
  'oci://example.com',
  'example.com/',
  'example.com/Team',
  'example.com/a:1',
  'a.b c',
])('rejects a release for "%s" and explains what to specify', (registry) => {
  expect(findProblems(registry, 'example.com')).toEqual([
    expect.stringContaining(`REGISTRY is "${registry}": give HOST`),
    expect.stringContaining('DOWNLOAD_URL is "example.com": give'),
  ]);
});
