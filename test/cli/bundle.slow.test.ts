// The bundle from `make build`, run through bin/flyball.

import { isAscii } from 'node:buffer';
import { cpSync, existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BUILD_ID_FILE } from '../../cli/launcher/build-id.ts';
import { SOURCE_LINES_ENDING, type SourceLines } from '../../cli/launcher/source-lines.ts';
import { createFolder, type Folder } from '../folder.ts';
import { refusalOf } from '../sidecar/front-ends/websocket/world.ts';
import { DEAD_UPSTREAM, policyOf } from '../sidecar/governed.ts';
import { flyball, type Running, runWords, startFlyball } from './flyball.ts';

const ROOT = join(import.meta.dirname, '../..');

/** The environment in which Node runs `script` before the program. */
function preloading(script: string): NodeJS.ProcessEnv {
  const folder = createFolder({ 'before.cjs': script });
  onTestFinished(() => folder.remove());
  return { NODE_OPTIONS: `--require ${folder.pathOf('before.cjs')}` };
}

/** Prints the files that have no matching code cache, and on SIGUSR2 the loaded files and Node modules. */
const LISTER = `const vm = require('node:vm');
const files = [];
vm.Script = class extends vm.Script {
  constructor(source, options) {
    super(source, options);
    files.push(options.filename);
    if (this.cachedDataRejected !== false) process.stderr.write('compiled again: ' + options.filename);
  }
};
process.on('SIGUSR2', () => process.stderr.write('loaded ' + JSON.stringify([...files, ...process.moduleLoadList]) + ' listed'));`;

describe('the bundle', () => {
  it('shows the source file and line in the stack trace of an uncaught error', async () => {
    const env = preloading(`process.stdout.write = () => { throw new Error('broken'); };`);
    const { code, err } = await flyball(['--version'], { env });
    const [, line = ''] = /runProgram \(cli\/command\/run-program\.ts:(\d+):\d+\)/.exec(err) ?? [];
    const source = readFileSync(new URL('../../cli/command/run-program.ts', import.meta.url), 'utf8').split(
      '\n',
    );
    expect([code, source[Number(line) - 1]], err).toEqual([1, expect.stringContaining('terminal.out(')]);
  });

  it('contains only ASCII characters, as its loader requires', () => {
    const folder = new URL('../../dist/bundle/', import.meta.url);
    const files = readdirSync(folder).filter((file) => file.endsWith('.cjs'));
    expect(files).toContain('sidecar.cjs');
    expect(files.filter((file) => !isAscii(readFileSync(new URL(file, folder))))).toEqual([]);
  });

  it('starts with flags that let V8 accept the prebuilt code cache', async () => {
    // The help loads every command.
    expect(await flyball(['--help'], { env: preloading(LISTER) })).toMatchObject({ code: 0, err: '' });
  });
});

/** Starts `flyball run` with an idle command, and waits for that command to start. */
async function startRun(policies: Folder, before = ''): Promise<Running> {
  const words = runWords(policies.path, [], ['sh', '-c', 'trap "" USR2; echo started; exec sleep 600']);
  const running = startFlyball(words, { env: preloading(LISTER + before) });
  onTestFinished(async () => {
    running.process.kill();
    await running.finished;
    policies.remove();
  });
  await running.printed('started');
  return running;
}

/** Returns what the process has loaded: packages, and Node's public modules and libraries. */
async function loadedBy(running: Running) {
  running.process.kill('SIGUSR2');
  const [, list = ''] = /loaded (.*) listed/.exec(await running.said(' listed')) ?? [];
  const loaded = JSON.parse(list) as string[];
  const files = loaded.filter((name) => name.includes('/dist/bundle/'));
  const sources = files
    .map((file) => file + SOURCE_LINES_ENDING)
    .filter(existsSync)
    .flatMap((file) => (JSON.parse(readFileSync(file, 'utf8')) as SourceLines).sources);
  return {
    packages: [
      ...new Set(sources.flatMap((path) => /(?<=node_modules\/)(?:@[^/]+\/)?[^/]+/.exec(path) ?? [])),
    ],
    ofNode: loaded.flatMap((name) => /(?<=^NativeModule )(?!internal\/(?!deps\/)|_).*/.exec(name) ?? []),
  };
}

const limitOf = (match: string): string =>
  policyOf([`{name: calls, match: {${match}}, unit: Requests, rates: [{limit: 5, window: 1m}]}`]);

// Each module adds memory at rest. Measure before adding one: see design/adr/0053-memory-and-start.md.
const OF_NODE_AT_REST =
  `async_hooks buffer child_process cluster dgram diagnostics_channel events fs fs/promises
  http module net os path perf_hooks querystring stream stream/promises string_decoder timers url util util/types v8
  vm`.split(/\s+/);

describe('an idle sidecar', () => {
  it('loads no packages, even after a policy change', async () => {
    const policies = createFolder({ 'policy.yaml': limitOf('models: [a]') });
    const running = await startRun(policies);
    policies.write('policy.yaml', limitOf('models: [b]'));
    await running.said('revision 2 is active');
    const { packages, ofNode } = await loadedBy(running);
    expect(packages).toEqual([]);
    expect(ofNode).toContain('net');
    expect(ofNode.filter((name) => !OF_NODE_AT_REST.includes(name))).toEqual([]);
  });

  it('loads the expression library and no other package when a policy has an expression', async () => {
    const running = await startRun(createFolder({ 'policy.yaml': limitOf(`when: 'call.user == "a"'`) }));
    expect((await loadedBy(running)).packages).toEqual(['@marcbachmann/cel-js']);
  });

  it('parses policies in-process if it cannot spawn Node', async () => {
    const policies = createFolder({ 'policy.yaml': limitOf('models: [a]') });
    const running = await startRun(policies, `process.execPath = '${policies.pathOf('gone')}';`);
    expect((await loadedBy(running)).packages).toContain('yaml');
  });
});

/** `flyball run` from a copy of the installation, once its command has printed the sidecar's URL. */
async function startCopy(flags: readonly string[] = []) {
  const copy = createFolder({ 'policy.yaml': limitOf('models: [a]') });
  for (const name of ['bin/flyball', 'package.json', 'dist/bundle'])
    cpSync(join(ROOT, name), copy.pathOf(name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), copy.pathOf('node_modules'));
  const command = ['sh', '-c', 'echo "$FLYBALL_URL started"; exec sleep 600'];
  const words = runWords(copy.pathOf('policy.yaml'), flags, command);
  const running = startFlyball(words, { file: copy.pathOf('bin/flyball') });
  onTestFinished(async () => {
    running.process.kill();
    await running.finished;
    copy.remove();
  });
  const [url = ''] = /http\S+(?= started)/.exec(await running.printed('started')) ?? [];
  return { copy, running, url };
}

describe('a sidecar whose installation changes while it runs', () => {
  it.each([
    ['removed', (bundle: string) => rmSync(bundle, { recursive: true })],
    ['replaced by another version', (bundle: string) => writeFileSync(join(bundle, BUILD_ID_FILE), 'other')],
  ])(
    'keeps its active policies after a policy edit and asks for a restart when the installation is %s',
    async (_, change) => {
      const { copy, running } = await startCopy();
      change(copy.pathOf('dist/bundle'));
      copy.write('policy.yaml', limitOf('models: [b]'));
      expect(await running.said('revision 1 remains')).toMatch(
        /^flyball: .* process started: restart the process$/m,
      );
    },
  );

  it('prints a summary that is not ASCII when the installation is replaced', async () => {
    const { copy, running, url } = await startCopy(['--upstream', `openai=${DEAD_UPSTREAM}`]);
    const body = JSON.stringify({ model: '経理', messages: [] });
    await fetch(`${url}/openai/v1/chat/completions`, { method: 'POST', body });
    copy.write(join('dist/bundle', BUILD_ID_FILE), 'other');
    running.process.kill();
    const { err } = await running.finished;
    expect(err).toContain('経理');
  });

  it('falls back to HTTP for its first WebSocket and keeps running when the installation is replaced', async () => {
    const { copy, url } = await startCopy(['--upstream', `openai=${DEAD_UPSTREAM}`]);
    copy.write(join('dist/bundle', BUILD_ID_FILE), 'other');
    expect(await refusalOf({ url })).toMatchObject({
      status: 426,
      body: expect.stringContaining('restart it'),
    });
    expect((await fetch(`${url}/v1/limits`)).status).toBe(200);
  });
});
