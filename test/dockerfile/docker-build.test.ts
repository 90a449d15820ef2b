// Builds the Dockerfile on a real Docker engine that has no network. Its base image is made from this machine's files,
// with a full npm cache. `make release-test` runs this.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { registryScript } from '../../e2e/registry.ts';
import { IMAGES } from '../../scripts/image/images.ts';
import { VERSION } from '../../scripts/release/version.ts';
import { START_DOCKER } from '../cli/recipes/docker.ts';
import { CHECKOUT, runOnLaptop } from '../cli/recipes/laptop.ts';

const ROOT = join(import.meta.dirname, '../..');

/** Writes the files of a Debian image with Node and npm to `base`. The current folder has the package's manifests. */
const CREATE_BASE = `mkdir -p base/usr/bin base/usr/lib base/root base/tmp; ln -s usr/bin usr/lib base
programs="/usr/bin/sh /usr/bin/bash /usr/bin/env /usr/bin/chmod /usr/bin/dpkg-query"
libraries=$(ldd $programs "$NODE" ${ROOT}/node_modules/@rolldown/binding-linux-*-gnu/*.node | sed -n 's,^\t[^/]*\\(/[^ ]*\\).*,\\1,p' | sort -u)
cp -rL --parents $programs /usr/bin/ldd $libraries /etc/ld.so.cache /etc/os-release /etc/passwd /var/lib/dpkg /usr/share/common-licenses \\
  /usr/share/doc/libc6 /usr/share/doc/libatomic1 /usr/share/doc/libgcc-s1 /usr/share/doc/libstdc++6 base
cp "$NODE" base/usr/bin/node
cp -r "$(dirname "$(readlink -f "$(command -v npm)")")/.." base/usr/lib/npm; ln -s ../lib/npm/bin/npm-cli.js base/usr/bin/npm
printf 'offline=true\\nregistry=%s\\n' "$(npm config get registry)" > base/root/.npmrc
export npm_config_cache=$PWD/base/root/.npm
npm ci --ignore-scripts --loglevel=error && npm rebuild node`;

function createBase(): string {
  // The laptop has its own /tmp.
  const folder = mkdtempSync('/var/tmp/flyball-base-');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  for (const file of ['package.json', 'package-lock.json', '.npmrc', 'scripts/bundled/package.json'])
    cpSync(join(ROOT, file), join(folder, file));
  execFileSync('sh', ['-ec', CREATE_BASE], { cwd: folder, env: { ...process.env, NODE: process.execPath } });
  return join(folder, 'base');
}

/** Prints an image's settings, and the mode, owner and name of each file. The code cache depends on the build's folder. */
const DESCRIBE = `describe() {
  docker inspect --format '{{.Config.User}} {{.Config.Env}} {{.Config.Entrypoint}}' "$1"
  docker export "$(docker create "$1")" | tar -tv --numeric-owner | awk '!/compiled\\// {print $1, $2, $6}' | sort
}`;

const REGISTRY = '127.0.0.1:5000';

it('`docker build .` works, and `make image` on macOS builds and pushes the same images as on Linux', async () => {
  const node = `${CHECKOUT}/node_modules/node/bin/node`;
  const { stdout } = await runOnLaptop(
    [
      START_DOCKER,
      DESCRIBE,
      'export DOCKER_BUILDKIT=1',
      `tar -C ${createBase()} -c . | docker import - "$(sed -n 's/^ARG BASE=//p' ${CHECKOUT}/Dockerfile)"`,
      `(cd ${CHECKOUT} && docker build --tag plain .)`,
      'echo "version $(docker run --rm --read-only plain --version)"',
      registryScript(REGISTRY, 'registry'),
      `${node} ${CHECKOUT}/scripts/build-image.ts ${REGISTRY}/linux`,
      `${node} --import ./macos.mjs ${CHECKOUT}/scripts/build-image.ts ${REGISTRY}/macos`,
      ...IMAGES.map(
        ({
          repository,
        }) => `for system in linux macos; do describe ${REGISTRY}/$system/${repository}:${VERSION} > $system; done
          diff linux macos; cat macos`,
      ),
      `curl -s http://${REGISTRY}/v2/_catalog`,
    ],
    {
      seconds: 1_500,
      files: {
        // rolldown must load its native module for the real platform.
        'macos.mjs': `import '${CHECKOUT}/scripts/image/images.ts'; Object.defineProperty(process, 'platform', { value: 'darwin' });`,
      },
    },
  );
  expect(stdout).toContain(`version ${VERSION}\n`);
  expect(stdout).toContain('drwxrwxrwt 0/0 var/lib/flyball/');
  expect(stdout).toContain('app/agent.mjs');
  for (const { repository } of IMAGES) expect(stdout).toContain(`"macos/${repository}"`);
});
