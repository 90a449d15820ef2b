import { chmodSync, readFileSync, rmSync } from 'node:fs';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { createProvider, type Provider } from '../../../examples/provider/provider.ts';
import { createFolder, type Folder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { type Finished, flyball, runWords } from '../flyball.ts';

/** Reads its address as Codex does, makes one call, and prints its other arguments. Like Codex, it loads no hook. */
const CODEX = `#!/usr/bin/env -S NODE_OPTIONS= ${process.execPath}
const { readFileSync } = require('node:fs');
const words = process.argv.slice(2);
if (words.join(' ') === 'login status') {
  console.error(process.env.LOGIN ?? 'API key configured');
  process.exit();
}
const KEY = /^openai_base_url *= *"?([^"]*)"?/m;
const at = words.findIndex((word) => KEY.test(word));
const config = readFileSync(process.env.CODEX_HOME + '/config.toml', 'utf8');
const [, url] = KEY.exec(at < 0 ? config : words[at]);
if (at >= 0) words.splice(at - 1, 2);
fetch(url + '/responses', {
  method: 'POST', headers: { 'content-type': 'application/json', authorization: 'Bearer key' },
  body: JSON.stringify({ model: 'gpt-5', input: 'hello' }),
}).then((answer) => console.log(answer.status, answer.headers.has('flyball-decision'), words.join(' ')));
`;

/** Fake package runners that record their invocation, and start Codex if given its package. */
const RUNNER = `#!/bin/sh
echo "$(basename "$0") $*" >> "$STARTED"
while [ $# -gt 0 ]; do
  case $1 in @openai/codex*) shift; [ "\${1:-}" != -- ] || shift; exec codex "$@" ;; install) exit ;; esac
  shift
done
`;

const CHATGPT = '{"auth_mode": "chatgpt", "OPENAI_API_KEY": null, "tokens": {}}';

let own: Provider;
let other: Provider;
let folder: Folder;
beforeAll(async () => {
  own = await createProvider();
  other = await createProvider();
  folder = createFolder({
    codex: CODEX,
    npx: RUNNER,
    npm: RUNNER,
    'config.toml': `model = "gpt-5"\nopenai_base_url = "${own.openaiBaseUrl}"\n[profiles.a]\nopenai_base_url = "x"\n`,
    'policy.yaml': policyOf(['{name: calls, unit: Requests, rates: [{limit: 1000, window: 1h}]}']),
  });
  for (const program of ['codex', 'npx', 'npm']) chmodSync(folder.pathOf(program), 0o755);
});
afterEach(() => {
  own.meter.reset();
  rmSync(folder.pathOf('started'), { force: true });
});
afterAll(async () => {
  folder.remove();
  await Promise.all([own.close(), other.close()]);
});

function run(command: readonly string[], env: NodeJS.ProcessEnv = {}): Promise<Finished> {
  return flyball(runWords(folder.pathOf('policy.yaml'), [], command), {
    env: {
      PATH: `${folder.path}:${process.env.PATH}`,
      CODEX_HOME: folder.path,
      STARTED: folder.pathOf('started'),
      OPENAI_BASE_URL: other.openaiBaseUrl,
      FLYBALL_CAPTURE: 'hooks',
      ...env,
    },
  });
}

describe('Codex, which reads its base URL only from its own configuration', () => {
  it.each([
    ['by name', () => ['codex', 'exec', 'say hi']],
    ['by a shell', () => ['sh', '-c', 'codex exec "say hi"']],
    ['by its path', () => [folder.pathOf('codex'), 'exec', 'say hi']],
    ['by npx', () => ['npx', '-y', '@openai/codex@latest', 'exec', 'say hi']],
    ['by npm', () => ['npm', 'exec', '@openai/codex', '--', 'exec', 'say hi']],
  ])('is governed when started %s, and its calls reach the original upstream', async (_, words) => {
    const end = await run(words());
    expect([end.code, end.out]).toEqual([0, '200 true exec say hi\n']);
    expect(own.meter.total({ path: '/v1/responses' }).calls).toBe(1);
  });

  it('is pointed at the sidecar by default when its base URL is plain HTTP and cannot be captured', async () => {
    expect((await run(['codex', 'exec'], { FLYBALL_CAPTURE: undefined })).out).toBe('200 true exec\n');
  });

  it('uses a base URL given in its own arguments, with a warning that nothing was governed', async () => {
    const end = await run(['codex', '-c', `openai_base_url=${own.openaiBaseUrl}`]);
    expect(end.out).toBe('200 false \n');
    expect(end.err).toContain('no calls were governed: Codex reads its base URL from its own configuration');
  });

  it.each([
    ['by name', () => ['codex', 'exec']],
    ['by its path', () => [folder.pathOf('codex'), 'exec']],
  ])(
    'is not redirected when started %s with a ChatGPT account, because the API would reject its calls',
    async (_, words) => {
      const end = await run(words(), { LOGIN: 'Logged in using ChatGPT' });
      expect(end.out).toBe('200 false exec\n');
      expect(end.err).toContain('signed in with ChatGPT');
    },
  );
});

describe('a package runner', () => {
  it.each([['npm install -g @openai/codex'], ['npx tsx agent.ts --backend codex']])(
    "is started once with the user's arguments: %s",
    async (command) => {
      await run(command.split(' '));
      expect(readFileSync(folder.pathOf('started'), 'utf8')).toBe(`${command}\n`);
    },
  );

  it('is started with a warning if its configuration cannot be parsed', async () => {
    const home = createFolder({ 'config.toml': `openai_base_url = "${own.openaiBaseUrl}"\n[` });
    const end = await run(['npx', '@openai/codex', 'exec'], { CODEX_HOME: home.path });
    home.remove();
    expect(end.err).toMatch(/failed to parse \S+config\.toml, so Codex keeps its base URL/);
  });

  it("is not invoked to detect a ChatGPT sign-in, because Codex's files are read instead", async () => {
    const home = createFolder({
      'config.toml': `openai_base_url = "${own.openaiBaseUrl}"`,
      'auth.json': CHATGPT,
    });
    const command = 'npx @openai/codex exec';
    const end = await run(command.split(' '), { CODEX_HOME: home.path, LOGIN: 'Logged in using ChatGPT' });
    home.remove();
    expect(end.out).toBe('200 false exec\n');
    expect(end.err).toContain('signed in with ChatGPT');
    expect(readFileSync(folder.pathOf('started'), 'utf8')).toBe(`${command}\n`);
  });
});

describe('a command that makes no governed call', () => {
  it('gets a hint on how agents find the sidecar address', async () => {
    expect((await run(['true'])).err).toContain('native programs require --capture all');
    const end = await run(['true'], { FLYBALL_CAPTURE: 'off' });
    expect(end.err).toContain(
      'the agent must read its base URL from OPENAI_BASE_URL, ANTHROPIC_BASE_URL or GOOGLE_GEMINI_BASE_URL\n',
    );
  });
});

it.each(['by name', 'by path'])(
  'Codex started %s does not prefer the system proxy to capture',
  async (how) => {
    const home = folderOf({
      codex: '#!/bin/sh\necho "$@"',
      'config.toml': '[features]\nrespect_system_proxy = true\n',
    });
    chmodSync(home.pathOf('codex'), 0o755);
    const words = runWords(
      folder.pathOf('policy.yaml'),
      [],
      [how === 'by name' ? 'codex' : home.pathOf('codex'), 'exec'],
    );
    const { out } = await flyball(words, {
      env: { CODEX_HOME: home.path, PATH: `${home.path}:${process.env.PATH}` },
    });
    expect(out).toBe('-c features.respect_system_proxy=false exec\n');
  },
);
