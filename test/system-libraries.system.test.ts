// Tests how the image's SBOM lists system libraries. Requires ldd and dpkg.

import { expect, it } from 'vitest';
import { describeSystemLibraries, findSystemLibraries } from '../scripts/image/system-libraries.ts';
import { folderOf } from './temporary-folder.ts';

it('lists the Linux distribution and, for each library that Node uses, its package, licence and hash', () => {
  const libraries = findSystemLibraries();
  const paths = libraries.map(({ path }) => path);
  expect(paths).toContainEqual(expect.stringContaining('/libc.so'));
  expect(describeSystemLibraries(libraries)).toMatchObject([
    ...paths.map((value) => ({
      purl: expect.stringMatching(/^pkg:deb\/\w+\/lib\S+@\d\S+\?arch=\w+&distro=\S+&upstream=\S+$/),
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
