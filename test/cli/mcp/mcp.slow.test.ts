// `flyball mcp` as a process. With the SDKs it is tested in test/sidecar/mcp/sdks.

import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { chmodSync, lstatSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { SAVED_FORMS } from '../../saved-forms.ts';
import { policyOf, startGoverned } from '../../sidecar/governed.ts';
import { MAIL_POLICY, rpcResult, toolCall } from '../../sidecar/mcp/sdks/messages.ts';
import { folderOf } from '../../temporary-folder.ts';
import { FLYBALL, flyball, runWords, startFlyball } from '../flyball.ts';
import { CONFIGS } from './configs.ts';

const CAT = '{"servers":{"a":{"command":"cat"}}}';

const read = (path: string): string => readFileSync(path, 'utf8');

describe('flyball mcp wrap', () => {
  it('wraps every stdio server once, and unwrap restores the file exactly', async () => {
    const files = Object.keys(CONFIGS).map(folderOf(CONFIGS).pathOf);
    const { out, code } = await flyball(['mcp', 'wrap', ...files, ...files]);
    expect(code).toBe(0);
    expect(out.match(/\w+(?=: wrapped)/g)).toEqual(files.flatMap(() => ['files', 'bare']));
    expect(out).toContain('web: skipped');
    expect(read(files.at(-1) ?? '')).toBe(
      `[mcp_servers]\r\nfiles = { command = "${FLYBALL}", args = [ "mcp", "--name", "files", "--", "npx" ] }\r\n` +
        `bare.command = "${FLYBALL}"\r\nbare.args = [ "mcp", "--name", "bare", "--", "bare" ]\r\n`,
    );
    await flyball(['mcp', 'unwrap', ...files]);
    expect(files.map(read)).toEqual(Object.values(CONFIGS));
  });

  it('writes a command that governs the server, and preserves symlinks and the file mode', async () => {
    const { pathOf } = folderOf({ 'p.yaml': MAIL_POLICY, real: '{"mcpServers":{"echo":{"command":"cat"}}}' });
    chmodSync(pathOf('real'), 0o640);
    symlinkSync(pathOf('real'), pathOf('link'));
    await flyball(['mcp', 'wrap', '--policies', pathOf('p.yaml'), pathOf('link')]);
    expect([lstatSync(pathOf('link')).isSymbolicLink(), statSync(pathOf('real')).mode & 0o777]).toEqual([
      true,
      0o640,
    ]);
    const { command, args } = JSON.parse(read(pathOf('real'))).mcpServers.echo;
    const input = `${toolCall('delete_file')}\n${toolCall('search')}\n`;
    const out = execFileSync(command, args, { input, encoding: 'utf8', stdio: 'pipe' });
    expect(out.split('\n').sort()).toEqual([
      '',
      toolCall('search'),
      expect.stringContaining('TOOL_RESTRICTED'),
    ]);
  });

  it('changes no files if the policies would prevent the servers from starting', async () => {
    const { pathOf } = folderOf({ 'p.yaml': MAIL_POLICY.replace('ToolCalls', 'Mails'), 'a.json': CAT });
    for (const [policies, problem] of [
      ['p.yaml', 'Mails'],
      ['missing', 'cannot be read'],
    ] as const) {
      const end = await flyball(['mcp', 'wrap', '--policies', pathOf(policies), pathOf('a.json')]);
      expect(end).toMatchObject({ code: 1, err: expect.stringContaining(problem) });
    }
    expect(read(pathOf('a.json'))).toBe(CAT);
  });

  it.each([
    ['--join', 'http://127.0.0.1:1'],
    ['--policies', fileURLToPath(new URL('../../../examples/policies/mail.yaml', import.meta.url))],
  ])(
    'writes only %s to the configuration when the other of --join and --policies is set in the environment',
    async (...flag) => {
      const file = folderOf({ 'a.json': CAT }).pathOf('a.json');
      const env = { FLYBALL_JOIN: 'http://127.0.0.1:2', FLYBALL_POLICIES: '.' };
      const { err } = await flyball(['mcp', 'wrap', ...flag, file], { env });
      expect(err).toMatch(flag[0] === '--join' ? 'flyball serve at http://127.0.0.1:1 ' : /^$/);
      expect(JSON.parse(read(file)).servers.a.args).toEqual(['mcp', '--name', 'a', ...flag, '--', 'cat']);
    },
  );

  it("preserves each file's encoding and line endings", async () => {
    const saved = SAVED_FORMS.map(([, save]) => save(`// Grüße\n${CAT}\n`));
    const { pathOf } = folderOf(Object.fromEntries(saved.entries()));
    const files = saved.map((_, i) => pathOf(`${i}`));
    expect((await flyball(['mcp', 'wrap', ...files])).out.match(/a: wrapped/g)).toHaveLength(files.length);
    expect((await flyball(['mcp', 'unwrap', ...files])).out.match(/a: unwrapped/g)).toHaveLength(
      files.length,
    );
    expect(files.map((file) => readFileSync(file))).toEqual(saved);
  });

  it('reports the line number of invalid UTF-8 bytes', async () => {
    const file = folderOf({ 'a.json': Buffer.from(`${CAT}\n// Grüße`, 'latin1') }).pathOf('a.json');
    expect((await flyball(['mcp', 'wrap', file])).err).toContain('line 2 has bytes that are not UTF-8');
  });

  it('forwards every --policies flag', async () => {
    const { pathOf } = folderOf({
      'a,b.yaml': MAIL_POLICY,
      'c.yaml': policyOf([]).replace('test', 'c').replace('limits:', 'restrictedTools: [x]'),
      'm.json': CAT,
    });
    const flags = ['--policies', pathOf('a,b.yaml'), '--policies', pathOf('c.yaml')];
    expect((await flyball(['mcp', 'wrap', ...flags, pathOf('m.json')])).code).toBe(0);
    expect(JSON.parse(read(pathOf('m.json'))).servers.a.args.slice(3, 7)).toEqual(flags);
  });

  it('detects TOML by its extension in any letter case', async () => {
    const file = folderOf({ 'A.TOML': '\ufeff[mcp_servers.a]\ncommand = "cat"' }).pathOf('A.TOML');
    expect((await flyball(['mcp', 'wrap', file])).out).toContain('a: wrapped');
  });

  it('reports the line of a syntax error without printing or changing the file', async () => {
    const text = '{"mcpServers":{"a":{"command":"a"}},\n"key": secret}';
    const file = folderOf({ 'a.json': text }).pathOf('a.json');
    const err = `flyball mcp: ${file} was not changed: line 2 is not valid JSON: check for a missing comma, quote or bracket on or before that line\n`;
    expect(await flyball(['mcp', 'wrap', file])).toEqual({ code: 1, out: '', err });
    expect(read(file)).toBe(text);
  });
});

describe('flyball mcp with its own policies, inside a run', () => {
  const NO_DEPLOY = policyOf([], '  restrictedTools: [deploy]\n').replace('  limits:\n', '');
  const budget = (name: string, limit: number): string =>
    `{name: ${name}, unit: ToolCalls, budget: {limit: ${limit}, period: Total}}`;

  /** Echoes each call and responds to it. A budget is not exhausted while in-flight calls may still refund units. */
  const ANSWERING = `node -e 'readline.createInterface(process.stdin).on("line", (line) =>
    console.log(line + "\\n" + JSON.stringify({ jsonrpc: "2.0", id: JSON.parse(line).id, result: {} })))'`;

  /** By default the server echoes its input. */
  function runWith(ofRun: string, own: string, lines: readonly string[], words = '--policies "$1" -- cat') {
    const { pathOf } = folderOf({ 'run.yaml': ofRun, 'own.yaml': own, lines: `${lines.join('\n')}\n` });
    const agent = ['sh', '-c', `"$0" mcp ${words} <"$2"`, FLYBALL, pathOf('own.yaml'), pathOf('lines')];
    return flyball(runWords(pathOf('run.yaml'), [], agent));
  }

  it('allows and lists only the tools that both sets of policies allow', async () => {
    const tools = ['deploy', 'delete_file', 'search'];
    const list = (names: readonly string[]): string =>
      rpcResult({ tools: names.map((name) => ({ name })) }, 9);
    const { out } = await runWith(NO_DEPLOY, MAIL_POLICY, [
      ...tools.map((name) => toolCall(name)),
      list(tools),
    ]);
    const denied = expect.stringContaining('TOOL_RESTRICTED');
    expect(out.split('\n').sort()).toEqual(['', toolCall('search'), denied, denied, list(['search'])]);
  });

  it('says that it cannot send the user token that the run requires', async () => {
    const key = generateKeyPairSync('ed25519').publicKey.export({ type: 'spki', format: 'pem' });
    const { pathOf } = folderOf({ 'p.yaml': NO_DEPLOY, 'key.pem': String(key) });
    const words = ['--user', 'none', '--user-keys', pathOf('key.pem')];
    const agent = [FLYBALL, 'mcp', '--policies', pathOf('p.yaml'), '--', 'true'];
    expect(await flyball(runWords(pathOf('p.yaml'), words, agent))).toMatchObject({
      code: 125,
      err: expect.stringContaining('requires a user token, which flyball mcp cannot send'),
    });
  });

  it('also enforces the policies of the --join sidecar', async () => {
    const joined = await startGoverned({ policies: MAIL_POLICY });
    onTestFinished(() => joined.close());
    const { out } = await runWith(NO_DEPLOY, '', [toolCall('delete_file')], `--join ${joined.url} -- cat`);
    expect(out).toContain('TOOL_RESTRICTED');
  });

  it.each(['--policies "$1"', '--join "$(dirname "$FLYBALL_URL")"'])(
    'charges a call to a shared budget only once: %s',
    async (words) => {
      const policy = policyOf([budget('calls', 2)]);
      const lines = [1, 2, 3].map((id) => toolCall('search', {}, id));
      const { out } = await runWith(policy, policy, lines, `${words} -- ${ANSWERING}`);
      expect(out.match(/tools\/call|\[EXHAUSTED/g)?.sort()).toEqual([
        '[EXHAUSTED',
        'tools/call',
        'tools/call',
      ]);
    },
  );

  it.each([
    [3, 2],
    [2, 3],
  ])('counts budgets of the same name separately, with limits of %i and %i', async (ofRun, own) => {
    const lines = [1, 2, 3].map((id) => toolCall('search', {}, id));
    const [outer, inner] = [policyOf([budget('calls', ofRun)]), policyOf([budget('calls', own)])];
    const { out } = await runWith(outer, inner, lines, `--policies "$1" -- ${ANSWERING}`);
    expect(out.match(/tools\/call|\[EXHAUSTED/g)?.sort()).toEqual(['[EXHAUSTED', 'tools/call', 'tools/call']);
  });
});

describe('flyball mcp', () => {
  it('warns that `longRunning` does not create tasks, and starts its server without a usable PATH', async () => {
    const { path } = folderOf({ 'p.yaml': `${MAIL_POLICY}  longRunning: [{tools: [build]}]\n` });
    const end = await flyball(['mcp', '--policies', path, '--', '/bin/sh', '-c', ':'], {
      env: { PATH: path },
    });
    expect(end).toMatchObject({
      code: 0,
      err: expect.stringMatching(/warning: [^/]+: longRunning does not create tasks/),
    });
  });

  it("bypasses the environment's proxy to reach its sidecar", async () => {
    const governed = await startGoverned({ policies: MAIL_POLICY });
    onTestFinished(() => governed.close());
    const proxy = governed.provider.url;
    const env = { NODE_USE_ENV_PROXY: '1', HTTP_PROXY: proxy, NO_PROXY: '', no_proxy: '' };
    expect(await flyball(['mcp', '--join', governed.url, '--', 'true'], { env })).toMatchObject({ code: 0 });
  });

  it("exits with its server's status and does not start the server without a sidecar", async () => {
    const governed = await startGoverned({ policies: MAIL_POLICY });
    const options = { env: { FLYBALL_URL: governed.url } };
    const words = ['mcp', '--', 'sh', '-c', 'echo started; exit 3'];
    const ends = [await flyball(words, options), await flyball(['mcp', '--', '/missing'], options)];
    await governed.close();
    expect([...ends, await flyball(words, options)]).toMatchObject([
      { code: 3, out: 'started\n' },
      { code: 127, out: '' },
      { code: 125, out: '', err: expect.stringContaining('--policies PATH') },
    ]);
  });

  it('does not expose notice receivers to the server', async () => {
    const { path } = folderOf({ 'p.yaml': MAIL_POLICY });
    const words = ['mcp', '--policies', path, '--', 'printenv', 'FLYBALL_NOTICE_SLACK'];
    const end = await flyball(words, { env: { FLYBALL_NOTICE_SLACK: 'http://127.0.0.1:9/secret' } });
    expect(end).toMatchObject({ code: 1, out: '' });
  });

  it('passes provider base URLs to the server unchanged', async () => {
    const { path } = folderOf({ 'p.yaml': MAIL_POLICY });
    const words = ['mcp', '--policies', path, '--', 'printenv', 'OPENAI_BASE_URL'];
    const end = await flyball(words, { env: { OPENAI_BASE_URL: '<optional>' } });
    expect(end).toMatchObject({ code: 0, out: '<optional>\n' });
  });

  it('terminates the server when the client kills the wrapper', async () => {
    const governed = await startGoverned({ policies: MAIL_POLICY });
    onTestFinished(() => governed.close());
    const server = ['sh', '-c', 'echo started; exec sleep 100'];
    const running = startFlyball(['mcp', '--join', governed.url, '--', ...server]);
    await running.printed('started');
    running.process.kill('SIGKILL');
    // `finished` resolves only after the server has also closed standard error.
    expect((await running.finished).code).toBeNull();
  });

  it("with --join, exits when the server does, even if the server's child keeps stdout open", async () => {
    const governed = await startGoverned({ policies: MAIL_POLICY });
    onTestFinished(() => governed.close());
    const server = ['sh', '-c', 'sleep 100 2>&- & echo $!; exit 3'];
    const { code, out } = await flyball(['mcp', '--join', governed.url, '--', ...server]);
    expect(code).toBe(3);
    process.kill(Number.parseInt(out, 10));
  });

  it.each([
    [['npx'], 'after --'],
    [['--join', 'http://127.0.0.1:1', '--', ''], 'missing argument COMMAND'],
    [['wrap', '--user', 'a', 'a.json'], 'wrap does not accept --user'],
    [['wrap', '--state', 'a', 'a.json'], 'add "--state", "DIR" before "--" in the args of each'],
  ])('reports an error for %j', async (words, problem) => {
    expect(await flyball(['mcp', ...words])).toMatchObject({
      code: 2,
      err: expect.stringContaining(problem),
    });
  });
});

it('flyball mcp --policies denies a call that needs approval at once, because nobody can approve it', async () => {
  const { pathOf } = folderOf({
    'p.yaml': policyOf(['{name: slots, unit: Concurrency, max: 9}'], '  requireApproval: [{tools: [pay]}]\n'),
  });
  const { out, err } = await flyball(['mcp', '--policies', pathOf('p.yaml'), '--', 'cat'], {
    input: `${toolCall('pay')}\n`,
  });
  expect(out).toContain('APPROVAL_DENIED');
  expect(out).toContain('nobody can approve');
  expect(err).toContain('requireApproval denies its calls');
});
