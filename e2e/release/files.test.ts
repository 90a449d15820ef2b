// The files of a release, which `make release-test` has built. Programs for arm64 run under QEMU, and those for macOS are
// only read.

import { globSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { APP_START } from '../../scripts/image/app-layer.ts';
import { hashFile } from '../../scripts/image/oci-image.ts';
import { fetchNode } from '../../scripts/release/platforms.ts';
import { ETCD_VERSION, VERSION } from '../../scripts/release/version.ts';
import { runProgram } from '../cluster/program.ts';

const ROOT = join(import.meta.dirname, '../..');
const RELEASE = join(ROOT, 'dist/release');

/** Creates a temporary folder and a shell that runs in it. */
function openFolder() {
  const path = mkdtempSync(join(tmpdir(), 'flyball-release-'));
  onTestFinished(() => rmSync(path, { recursive: true }));
  const shell = (script: string): Promise<string> => runProgram('sh', ['-ec', `cd "$0"\n${script}`, path]);
  return { path, shell, read: (file: string): string => readFileSync(join(path, file), 'utf8') };
}

/** Unpacks the image for arm64 into a new folder. */
async function unpackArm64(stem: string) {
  const folder = openFolder();
  await folder.shell(`skopeo --override-arch arm64 copy --quiet oci-archive:${RELEASE}/${stem}.tar dir:image
    for layer in $(jq -r '.layers[].digest[7:]' image/manifest.json); do tar -xf image/$layer; done`);
  return { ...folder, sbom: readFileSync(join(RELEASE, `${stem}-arm64.cdx.json`), 'utf8') };
}

it('the checksums cover every file', async () => {
  const checked = await runProgram('sh', ['-ec', 'cd "$0" && sha256sum --check SHA256SUMS', RELEASE]);
  const files = readdirSync(RELEASE).filter((file) => file !== 'SHA256SUMS');
  expect(checked).toBe(
    files
      .sort()
      .map((file) => `${file}: OK\n`)
      .join(''),
  );
});

it('the arm64 image is self-contained, starts, and includes its SBOM and licences', async () => {
  const { path, shell, read, sbom } = await unpackArm64(`flyball-${VERSION}-image`);
  const [node, ...words] = APP_START.command.map((word) => word.replace(/^\//, `${path}/`));
  expect(await shell(`qemu-aarch64 -L ${path} ${node} ${words.join(' ')} --version`)).toBe(`${VERSION}\n`);
  expect(read('app/dist/bundle/sbom.cdx.json')).toBe(sbom);
  expect(sbom).toMatch(/pkg:deb\/debian\/libc6@\S+arch=arm64/);
  const notices = globSync('usr/share/doc/*/*', { cwd: path }).map((file) => file.split('/')[3]);
  expect(notices.sort()).toEqual(['libatomic1', 'libc6', 'libgcc-s1', 'libstdc++6', 'node']);
});

it('the arm64 etcd image starts and includes the licence of every module', async () => {
  const { shell, read, sbom } = await unpackArm64(`etcd-${ETCD_VERSION}-image`);
  expect(await shell('qemu-aarch64 usr/local/bin/etcd --version')).toMatch(
    new RegExp(`${ETCD_VERSION}[^]+linux/arm64`),
  );
  expect(sbom).toContain(`pkg:golang/go.etcd.io/etcd/server/v3@v${ETCD_VERSION}`);
  const notices = read('usr/share/doc/etcd/licenses.txt')
    .split(/^## (?=\S+ v?\d\S+ \()/m)
    .slice(1);
  expect(notices.length).toBe(JSON.parse(sbom).components.length);
  expect(notices.filter((notice) => !/licen[cs]e|copyright/i.test(notice))).toEqual([]);
});

it.each([
  ['linux', 'amd64'],
  ['linux', 'arm64'],
  ['darwin', 'arm64'],
] as const)('krew installs the plugin for %s/%s with an unmodified Node binary', async (os, arch) => {
  const { path, shell } = openFolder();
  const archive = `${RELEASE}/kubectl-flyball-${VERSION}-${os}-${arch}.tar.gz`;
  // An empty index, so that krew fetches none.
  await shell(`git init --quiet index/default
    KREW_ROOT=$PWD KREW_OS=${os} KREW_ARCH=${arch} KREW_NO_UPGRADE_CHECK=1 \\
      ${ROOT}/.cache/krew/krew install --manifest ${RELEASE}/flyball.yaml --archive ${archive}`);
  const node = join(path, `store/flyball/v${VERSION}/dist/node`);
  expect(await hashFile(node)).toBe(await hashFile(fetchNode({ os, arch }).program));
  if (os === 'linux' && arch === 'amd64')
    expect(await shell('PATH=$PWD/bin kubectl-flyball --version')).toBe(`${VERSION}\n`);
});

it('the plugin for an Intel Mac has no Node, but the script that finds one', async () => {
  const files = await openFolder().shell(
    `tar -tzf ${RELEASE}/kubectl-flyball-${VERSION}-darwin-amd64.tar.gz`,
  );
  expect(files.match(/\b(?:bin\/.+|dist\/node)$/gm)?.sort()).toEqual([
    'bin/install-node',
    'bin/kubectl-flyball',
    'bin/node.sha256',
  ]);
});

it('the npm package installs and runs', async () => {
  const script = `echo {} >package.json
    npm install --loglevel=error ${RELEASE}/flyball-${VERSION}.tgz >/dev/null
    node_modules/.bin/flyball --version`;
  expect(await openFolder().shell(script)).toBe(`${VERSION}\n`);
});
