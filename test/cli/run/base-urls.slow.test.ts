// Tests where a command's calls and API keys are sent. The sidecar and the command reach all hosts through a mock
// proxy.

import { chmodSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { folderOf } from '../../temporary-folder.ts';
import { startInternet } from '../capture/internet.ts';
import { FLYBALL, flyball } from '../flyball.ts';

const GATEWAY = 'ANTHROPIC_BASE_URL=https://gateway.test\n';

/** Loads the file given as its argument, then calls the base URL from its environment or the default one. */
const AGENT = `#!${process.execPath}
if (process.argv[2]) process.loadEnvFile(process.argv[2]);
const base = process.env.ANTHROPIC_BASE_URL ?? 'https://api.anthropic.com';
const body = '{"model":"claude-sonnet-4-5","max_tokens":3,"messages":[{"role":"user","content":"hello"}]}';
console.log(Object.keys(process.env).filter((name) => /_BASE(_URL)?$/.test(name)).sort().join());
fetch(base + '/v1/messages', { method: 'POST', headers: { 'content-type': 'application/json', 'x-api-key': 'key' }, body });`;

const ALL_SET = 'ANTHROPIC_BASE_URL,GEMINI_API_BASE,GOOGLE_GEMINI_BASE_URL,OPENAI_API_BASE,OPENAI_BASE_URL';

/** Runs `flyball run WORDS` in a folder with these files, and with the agent as `./agent` and `./claude`. */
async function run(words: string, files: Record<string, string> = {}, env = {}) {
  const internet = await startInternet();
  onTestFinished(internet.close);
  const home = folderOf({ agent: AGENT, claude: AGENT, ...files });
  for (const name of ['agent', 'claude']) chmodSync(home.pathOf(name), 0o755);
  const script = `cd '${home.path}' && exec '${FLYBALL}' run --port 0 --health-port 0 --state none ${words}`;
  const { out, err, code } = await flyball(['-c', script], {
    file: 'sh',
    env: { HOME: home.path, HTTPS_PROXY: internet.proxyUrl, NODE_EXTRA_CA_CERTS: internet.caFile, ...env },
  });
  const hosts = internet.requests.map(({ url }) => url.split('/')[0]);
  return { code, err, variables: out.trim(), hosts, isCounted: /anthropic +claude-sonnet-4-5 +1 /.test(err) };
}

it('a known agent gets no base URL variables, and its call is still counted', async () => {
  expect(await run('-- ./claude')).toMatchObject({
    variables: '',
    hosts: ['api.anthropic.com'],
    isCounted: true,
  });
});

it('an unrecognized command gets the base URL variables', async () => {
  expect(await run('-- ./agent')).toMatchObject({ variables: ALL_SET, isCounted: true });
});

it('a known agent gets a base URL for a provider that is set with --upstream or listed in NO_PROXY', async () => {
  const ended = await run(
    '--upstream anthropic=https://gateway.test -- ./claude',
    {},
    { NO_PROXY: '.openai.com' },
  );
  expect(ended).toMatchObject({
    variables: 'ANTHROPIC_BASE_URL,OPENAI_API_BASE,OPENAI_BASE_URL',
    hosts: ['gateway.test'],
  });
});

it('an agent that reads .env sends its key to the gateway named in that file, and its call is counted', async () => {
  expect(await run('-- ./agent .env', { '.env': GATEWAY })).toMatchObject({
    hosts: ['gateway.test'],
    isCounted: true,
  });
});

it('an agent that does not read .env never has its key sent to the gateway named in that file', async () => {
  expect(await run('-- ./agent', { '.env': GATEWAY })).toMatchObject({
    hosts: ['api.anthropic.com'],
    isCounted: true,
  });
});

it('warns about an env file URL that cannot be captured, without printing its password', async () => {
  const files = { 'prod.env': 'export OPENAI_API_BASE="https://me:SECRET@gateway.test"\r\n' };
  const { variables, err } = await run('-- ./agent "" --env-file prod.env', files);
  expect(variables).not.toContain('OPENAI');
  expect(err).toMatch(/openai may not be governed: prod.env sets OPENAI_API_BASE/);
  expect(err).not.toContain('SECRET');
});

it('a known agent with a custom proxy setting keeps that setting and gets base URLs, with an explanation', async () => {
  const files = { '.claude/settings.json': '{"env": {"https_proxy": "http://proxy.test"}}' };
  expect(await run('-- ./claude', files)).toMatchObject({
    variables: ALL_SET,
    err: expect.stringContaining('settings.json sets https_proxy'),
  });
});

it('a host named with --upstream keeps that name even if it also appears in .env', async () => {
  const { err } = await run('--upstream gw=https://gateway.test -- ./agent .env', { '.env': GATEWAY });
  expect(err).toMatch(/^agent +gw /m);
});

it('--base-urls keep is rejected without capture', async () => {
  expect(await run('--base-urls keep --capture off -- ./agent')).toMatchObject({
    code: 2,
    err: expect.stringContaining('keep cannot be combined with --capture off'),
  });
});

it("a command that fails to start produces a one-line error and the shell's exit code", async () => {
  expect(await run('--summary none -- ./agent/below')).toMatchObject({
    code: 126,
    err: 'flyball run: failed to start ./agent/below (ENOTDIR): not a directory\n',
  });
});

it.each([
  ['', {}],
  ['', { ANTHROPIC_BASE_URL: 'http://router.test' }],
  ['--upstream anthropic=https://gateway.test', {}],
])(
  "a router in Claude Code's --settings is reported, even if the run sets that variable: %s %j",
  async (flags, env) => {
    const settings = '{"env":{"ANTHROPIC_BASE_URL":"http://router.test","ANTHROPIC_AUTH_TOKEN":"SECRET"}}';
    const { err } = await run(`${flags} -- ./claude --settings '${settings}'`, { claude: '#!/bin/sh' }, env);
    expect(err).toMatch(/--settings sets ANTHROPIC_BASE_URL to router.test.*remove that setting/);
    expect(err).not.toContain('SECRET');
  },
);
