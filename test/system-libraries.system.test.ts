// Tests how the image's SBOM lists system libraries. Requires ldd and dpkg.

import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { describeSystemLibraries, findSystemLibraries } from '../scripts/image/system-libraries.ts';
import { folderOf } from './temporary-folder.ts';

it('lists the Linux distribution and, for each library that Node uses, its package, licence and hash', () => {
  const libraries = findSystemLibraries();
  // A machine may have a compiler's runtime that is not from a package.
  const isPackaged = (file: string) =>
    spawnSync('dpkg-query', ['--search', `*${file.replace(/^\/usr/, '')}`]).status === 0;
  expect(libraries.filter(({ file }) => isPackaged(file)).map(({ path }) => path)).toContainEqual(
    expect.stringContaining('/libc.so'),
  );
  expect(describeSystemLibraries(libraries)).toMatchObject([
    ...libraries.map(({ path: value, file }) => ({
      purl: expect.stringMatching(
        !isPackaged(file)
          ? /^pkg:generic\/lib/
          : /^pkg:deb\/\w+\/lib\S+@\d\S+\?arch=\w+&distro=\S+&upstream=\S+$/,
      ),
      licenses: [{ expression: expect.stringContaining('GPL-') }],
      hashes: [{ content: expect.stringMatching(/^[\da-f]{64}$/) }],
      properties: [{ value }],
    })),
    { type: 'operating-system' },
  ]);
});

it('lists an unpackaged library by file name, without guessing a licence', () => {
  const file = folderOf({ 'libown.so': '' }).pathOf('libown.so');
  const [library, ...others] = describeSystemLibraries([{ path: '/lib/libown.so', file }]);
  expect([library?.purl, library?.licenses, others]).toEqual(['pkg:generic/libown.so', undefined, []]);
});
