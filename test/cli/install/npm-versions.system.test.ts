// Runs the manual's install commands with each major version of npm, offline and in a fresh home.
//
// A real build takes a minute, so the repository is a stand-in. It has Flyball's own manifest and launcher, but no
// dependencies and a trivial build. pack.system.test.ts installs the real repository.

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, it, onTestFinished } from 'vitest';
import { scriptOf } from '../../../e2e/manual.ts';
import { createFolder } from '../../folder.ts';
import { sample } from '../../sample.ts';
import { NPM_MAJORS, pathWithNpm } from './npm.ts';

const read = (path: string): string => readFileSync(join(import.meta.dirname, '../../..', path), 'utf8');

const MANIFEST = {
  ...JSON.parse(read('package.json')),
  workspaces: undefined,
  devDependencies: { node: 'file:node' },
};

/** Version 0.4 had install scripts. */
const MANIFEST_0_4 = {
  ...MANIFEST,
  version: '0.4.0',
  scripts: { postinstall: 'bin/install-node', prepare: 'node_modules/node/bin/node scripts/build.ts' },
};

/** Builds a program that prints the contents of the file `release`. */
const BUILD = `import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
mkdirSync('dist/bundle', { recursive: true });
writeFileSync('dist/bundle/main.js', \`console.log('\${readFileSync('release', 'utf8').trim()}')\`);`;

const REPOSITORY = {
  '.gitignore': 'dist/\nnode_modules/\n',
  'bin/flyball': read('bin/flyball'),
  'bin/install-node': `#!/bin/sh\nmkdir -p "\${0%/*}/../dist"; ln -sf '${process.execPath}' "\${0%/*}/../dist/node"`,
  'node/package.json': '{"name": "node", "version": "1.0.0"}',
  'node/bin/node': `#!/bin/sh\nexec '${process.execPath}' "$@"`,
  'scripts/build.ts': BUILD,
  'deploy/user/flyball.service': '',
};

const COMMIT = `chmod +x bin/* node/bin/node; git init -q; git add .
git -c user.name=test -c user.email=test@example.com commit -qm release`;

const NO_WARNING = expect.not.stringMatching(/npm (warn|error|notice)/i);

describe.each(sample(NPM_MAJORS, (major) => major === NPM_MAJORS.at(-1)))('with npm %i', (major) => {
  function setUp() {
    const [home, repository] = [createFolder(), createFolder(REPOSITORY)];
    onTestFinished(home.remove);
    onTestFinished(repository.remove);
    const offline = { npm_config_offline: 'true', npm_config_update_notifier: 'false' };
    const env = { PATH: pathWithNpm(major), HOME: home.path, ...offline };
    const shell = (script: string, cwd = home.path) =>
      promisify(execFile)('sh', ['-ec', script], { cwd, env });
    const release = (name: string, manifest: object = MANIFEST) => {
      repository.write('package.json', JSON.stringify(manifest));
      repository.write('release', name);
      return shell(COMMIT, repository.path);
    };
    return { shell, release, url: `file://${repository.path}`, checkout: repository.path };
  }

  const printing = (release: string) => ({
    stdout: expect.stringMatching(new RegExp(`\\n${release}\\n$`)),
    stderr: NO_WARNING,
  });

  it('the quick start installs and upgrades without warnings, and the recipe uninstalls', async () => {
    const { shell, release, url } = setUp();
    const install = scriptOf('docs/start/quick-start.md#install', { REPOSITORY: url });
    for (const name of ['first', 'second']) {
      await release(name);
      expect(await shell(install)).toEqual(printing(name));
    }
    const [uninstall] =
      /^npm uninstall .*/m.exec(scriptOf('docs/guides/uninstall.md#remove-the-files')) ?? [];
    const { stdout } = await shell(`test -f .local/lib/node_modules/flyball/deploy/user/flyball.service
      ${uninstall} >/dev/null; find .local ! -type d`);
    expect(stdout).toBe('');
  });

  it('a file packed in a checkout replaces version 0.4 without warnings', async () => {
    const { shell, release, checkout } = setUp();
    const pack = () => shell('npm pack --pack-destination ~', checkout);
    const install = (version: string) =>
      shell(`npm install --global --prefix ~/.local flyball-${version}.tgz; .local/bin/flyball`);
    await release('old', MANIFEST_0_4);
    await shell('npm install', checkout);
    await pack();
    await install('0.4.0');
    await release('new');
    await pack();
    expect(await install(MANIFEST.version)).toEqual(printing('new'));
  });

  it('the gateway guide replaces version 0.4 and upgrades without warnings', async () => {
    const { shell, release, url } = setUp();
    const places = { REPOSITORY: url, '/opt/flyball': '~/server', '/usr/local/bin': '~/bin' };
    const install = `PATH=~/bin:$PATH\n${scriptOf('docs/guides/gateway-linux.md#install', places)}`;
    await release('old', MANIFEST_0_4);
    await shell(`mkdir bin; npm install --allow-git=all --prefix ~/server git+${url}`);
    for (const name of ['first', 'second']) {
      await release(name);
      expect(await shell(install)).toEqual(printing(name));
    }
  });
});
