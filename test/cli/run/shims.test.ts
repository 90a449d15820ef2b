// The scripts that stand in for a program in PATH. A shell exports an assignment to any variable that it has inherited.

import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { folderOf } from '../../temporary-folder.ts';

const ROOT = join(import.meta.dirname, '../../..');

/** Starts `script` in place of a program that prints its environment, and returns the lines of that output. */
function runShim(script: string, name: string, args: readonly string[], variables = {}): readonly string[] {
  const home = folderOf({ [`real/${name}`]: '#!/bin/sh\nenv', 'capture.json': '{"port":1,"addresses":[]}' });
  chmodSync(home.pathOf(`real/${name}`), 0o755);
  const isLinked = !script.endsWith(`/${name}`);
  if (isLinked) symlinkSync(join(ROOT, script), home.pathOf(name));
  const env = {
    ...variables,
    PATH: `${isLinked ? home.path : dirname(join(ROOT, script))}:${home.path}/real:/usr/bin:/bin`,
    FLYBALL_ALWAYS_ON: 'false',
    SSL_CERT_FILE: home.pathOf('bundle.pem'),
    https_proxy: 'http://127.0.0.1:1',
  };
  return execFileSync(name, args, { env, cwd: home.path, encoding: 'utf8', stdio: 'pipe' }).split('\n');
}

it.each([
  ['deploy/user/agent-wrapper', 'claude'],
  ['bin/clients/codex', 'codex'],
  ['bin/gemini-cli/gemini', 'gemini'],
  ['bin/curl/curl', 'curl'],
])("%s does not change the caller's variables", (script, name) => {
  const words = readFileSync(join(ROOT, script), 'utf8').match(/\b[a-z][a-z_]*\b/g) ?? [];
  const names = [...new Set(words)].filter((word) => !/^flyball_|_proxy$/.test(word));
  const variables = Object.fromEntries(names.map((each) => [each, 'mine']));
  const lines = runShim(script, name, ['--resolve', 'a.test:443:127.0.0.1'], variables);
  expect(names.filter((each) => !lines.includes(`${each}=mine`))).toEqual([]);
});

it('curl does not return to a wrapper that has called it', () => {
  const home = folderOf({
    'own/curl': `#!/bin/sh\n[ "$1" != own ] && exec '${ROOT}/bin/curl/curl' own "$@"`,
    'real/curl': '#!/bin/sh\necho real "$@"',
  });
  for (const name of ['own/curl', 'real/curl']) chmodSync(home.pathOf(name), 0o755);
  const env = { PATH: `${home.path}/own:${ROOT}/bin/curl:${home.path}/real` };
  expect(execFileSync('curl', ['a'], { env, encoding: 'utf8' })).toBe('real own a\n');
});
