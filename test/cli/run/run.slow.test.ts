// `flyball run` with particular programs, environments and mistakes. run.command.test.ts covers the core behaviour.

import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { createFolder } from '../../folder.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { type Finished, flyball, nodeCommand, type Running, runWords, startFlyball } from '../flyball.ts';
import { ASK, folder, policies, provider, run, useProvider } from './run-script.ts';

useProvider();

describe('the command', () => {
  it("is pointed at the sidecar by environment variables when it uses Google's SDK", async () => {
    const script = `
      const { GoogleGenAI } = await import('${import.meta.resolve('@google/genai')}');
      const { models } = new GoogleGenAI({ apiKey: 'key' });
      const { text } = await models.generateContent({ model: 'gemini-4-hydrogen', contents: 'hello' });
      console.log(text.split(' ').length);`;
    const end = await run(script, [], { GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl }).finished;
    expect(end.out).toBe('24\n');
    expect(end.err).toMatch(/gemini +gemini-4-hydrogen +1 +0 +0 +9 +24 /);
  });

  it('has its Gemini calls governed, unless the command is started without the base URL variable', async () => {
    const script = nodeCommand(`console.log(process.env.GOOGLE_GEMINI_BASE_URL ?? 'Google itself')`);
    const now = await flyball(runWords(policies(), [], script));
    const before = await flyball(
      runWords(policies(), [], ['env', '-u', 'GOOGLE_GEMINI_BASE_URL', ...script]),
    );
    expect(now.out).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/run\/[^/]+\/@\w+\/gemini\n$/);
    expect(before.out).toBe('Google itself\n');
  });

  it('gets a hint instead of a base URL when it is a signed-out Gemini CLI, even with --base-urls override', async () => {
    const script = '#!/bin/sh\nprintenv GOOGLE_GEMINI_BASE_URL || echo Google itself\n';
    const home = createFolder({ gemini: script });
    chmodSync(home.pathOf('gemini'), 0o755);
    const start = (): Promise<Finished> =>
      flyball(runWords(policies(), ['--base-urls', 'override'], [home.pathOf('gemini')]), {
        env: { HOME: home.pathOf('.') },
      });
    const before = await start();
    mkdirSync(home.pathOf('.gemini'));
    const settings = '{"security": {"auth": {"selectedType": "gemini-api-key"}}}';
    writeFileSync(home.pathOf('.gemini/settings.json'), settings);
    const after = await start();
    home.remove();
    expect(before).toMatchObject({
      out: 'Google itself\n',
      err: expect.stringContaining('~/.gemini/settings.json'),
    });
    expect(after).toMatchObject({
      out: expect.stringMatching(/^http:\/\/127\.0\.0\.1:\d+\/run\/[^/]+\/@gemini\/gemini\n$/),
      err: expect.not.stringContaining('is not governed'),
    });
  });

  it.each([
    ['npx @google/gemini-cli', 'Google itself\n'],
    [
      'sh -c',
      expect.stringMatching(/^Google itself\nhttp:\S+\/gemini\n$/),
      'gemini; printenv GOOGLE_GEMINI_BASE_URL',
    ],
  ])(
    'can start a signed-out Gemini CLI through %s, while other programs stay governed',
    async (command, out, ...script) => {
      const gemini = '#!/bin/sh\nprintenv GOOGLE_GEMINI_BASE_URL || echo Google itself\n';
      const home = createFolder({ gemini, npx: '#!/bin/sh\nexec gemini\n' });
      for (const program of ['gemini', 'npx']) chmodSync(home.pathOf(program), 0o755);
      const env = { HOME: home.path, PATH: `${home.path}:${process.env.PATH}` };
      const end = await flyball(
        runWords(policies(), ['--base-urls', 'override'], [...command.split(' '), ...script]),
        { env },
      );
      home.remove();
      expect(end.out).toEqual(out);
      expect(end.err).toMatch(/Gemini CLI is not governed.*settings\.json/);
    },
  );

  it('still runs, with a warning, under a policy whose time zone only earlier versions accepted', async () => {
    const budget = 'budget: {limit: 100, period: Day, timeZone: PST}';
    const stored = createFolder({ 'p.yaml': policyOf([`{name: day, unit: Requests, ${budget}}`]) });
    const end = await flyball(runWords(stored.pathOf('p.yaml'), [], nodeCommand(ASK)), {
      env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
    });
    const checked = await flyball(['check', stored.pathOf('p.yaml')]);
    stored.remove();
    expect(end.out).toBe('status 200 26\n');
    expect(end.err).toContain('timeZone = "PST": is an ambiguous time zone abbreviation');
    expect([checked.code, checked.out]).toEqual([1, expect.stringContaining('America/Los_Angeles')]);
  });

  it("inherits the user's PATH, after the shim for curl", async () => {
    const end = await run('console.log(process.env.PATH)', [], { PATH: '/usr/bin:/bin' }).finished;
    expect(end.out).toMatch(/^(?:[^:]*\/bin\/curl:)?\/usr\/bin:\/bin\n$/);
  });

  it('has loopback added to its proxy exclusions, with existing entries preserved', async () => {
    const end = await run('console.log(process.env.NO_PROXY, process.env.no_proxy)', [], {
      NO_PROXY: 'corp.example',
    }).finished;
    expect(end.out).toMatch(/^(corp\.example,127\.0\.0\.1,localhost,::1\S*) \1\n$/);
  });

  it.each([
    ['/does/not/exist', 127, 'command not found'],
    ['/etc', 126, 'failed to start'],
  ])(
    "produces an error when it cannot be started (%s), with the shell's exit code %d",
    async (file, code, text) => {
      const end = await flyball(runWords(policies(), [], [file]));
      expect([end.code, end.err.includes(text)]).toEqual([code, true]);
    },
  );
});

describe('a run without policies', () => {
  const words = ['run', '--port', '0', '--health-port', '0', '--agent', 'a-long-name-for-an-agent', '--'];

  it('does not start if the policies environment variable is set but empty', async () => {
    const { code, err } = await flyball([...words, 'true'], { env: { FLYBALL_POLICIES: '' } });
    expect([code, err]).toEqual([2, expect.stringContaining('missing policies')]);
  });
});

describe('two concurrent runs', () => {
  it('both govern their commands, and the second falls back to free ports', async () => {
    const script = `process.on('SIGTERM', async () => {${ASK} process.exit(0)}); setInterval(() => {}, 1000); console.log('ready');`;
    const start = (): Running =>
      startFlyball(['run', '--policies', policies(), '--', ...nodeCommand(script)], {
        env: { OPENAI_BASE_URL: provider.openaiBaseUrl },
      });
    const both = [start(), start()];
    await Promise.all(both.map((running) => running.printed('ready')));
    for (const running of both) running.process.kill('SIGTERM');
    const ends = await Promise.all(both.map((running) => running.finished));
    expect(ends.map(({ out }) => out)).toEqual(['ready\nstatus 200 26\n', 'ready\nstatus 200 26\n']);
    expect(provider.meter.total().calls).toBe(2);
  });

  it('each print policy warnings once, regardless of the ports they use', async () => {
    folder.write(
      'per-user.yaml',
      policyOf(['{name: r, per: [user], unit: Requests, rates: [{limit: 9, window: 1h}]}']),
    );
    const script = `console.log('ready'); process.on('SIGTERM', () => process.exit(0)); setInterval(() => {}, 1000);`;
    const start = (): Running =>
      startFlyball([
        'run',
        '--policies',
        folder.pathOf('per-user.yaml'),
        '--summary',
        'none',
        '--',
        ...nodeCommand(script),
      ]);
    const both = [start(), start()];
    await Promise.all(both.map((running) => running.printed('ready')));
    for (const running of both) running.process.kill('SIGTERM');
    const ends = await Promise.all(both.map((running) => running.finished));
    expect(ends.map(({ err }) => err.match(/warning: /g)?.length)).toEqual([1, 1]);
  });

  it('cannot request the same port: the second run fails before its command starts', async () => {
    const first = run(
      `console.log('ready ' + new URL(process.env.FLYBALL_URL).port); setInterval(() => {}, 1000);`,
    );
    const port = /ready (\d+)\n/.exec(await first.printed('\n'))?.[1] ?? '';
    const command = nodeCommand('console.log(1)');
    const end = await flyball(['run', '--policies', policies(), '--port', port, '--', ...command]);
    first.process.kill('SIGTERM');
    await first.finished;
    expect([end.code, end.out]).toEqual([125, '']);
    expect(end.err).toContain(`port ${port} is already in use; choose other ports`);
  });
});

describe('the agents of a run', () => {
  const ASK_AS = (name: string): string =>
    ASK.replace('process.env.OPENAI_BASE_URL', `process.env.OPENAI_BASE_URL.replace(/@[^/]*/, '@${name}')`);

  it('are those given by --agent and --agents', async () => {
    const end = await run(ASK_AS('helper'), ['--agent', 'main', '--agents', 'helper,other']).finished;
    expect(end.out).toBe('status 200 26\n');
  });

  it('cannot include a name made up by the command, which would otherwise get fresh limits', async () => {
    const end = await run(ASK_AS('made-up'), ['--agent', 'main']).finished;
    expect(end.out).toBe('status 401 26\n');
    expect(provider.meter.total().calls).toBe(0);
  });
});

describe('a policy whose selector matches nothing locally', () => {
  it.each([
    ['limits', 'limits: [{name: r, unit: Requests, rates: [{limit: 1, window: 1h}]}]'],
    ['tools only', 'restrictedTools: [delete]'],
  ])('is reported at startup with the labels that it requires (%s)', async (_name, spec) => {
    folder.write(
      'selective.yaml',
      `apiVersion: flyball.dev/v1alpha1\nkind: RateLimitPolicy\nmetadata: {name: selective}\nspec:\n  selector: {matchLabels: {app: review}}\n  ${spec}\n`,
    );
    const runTrue = (flags: readonly string[]): Promise<Finished> =>
      flyball(runWords(folder.pathOf('selective.yaml'), ['--summary', 'none', ...flags], ['true']));
    const [without, with_] = await Promise.all([runTrue([]), runTrue(['--label', 'app=review'])]);
    expect(with_.err).toBe('');
    expect(without.err).toBe(
      'flyball: the policy selective does not apply to this sidecar: it selects agents with app=review (--label)\n',
    );
  });
});

describe('a command-line error', () => {
  it.each([
    [['run'], 2, 'missing argument COMMAND'],
    [['run', '--polices', 'x', '--', 'true'], 2, 'did you mean --policies?'],
    [['run', 'agent.py', '--policies', 'x'], 2, 'after --'],
    [['run', '--policies', 'x', '--port', 'eighty', '--', 'true'], 2, '--port'],
    [['run', '--policies', '/does/not/exist', '--', 'true'], 125, 'cannot be read'],
    [['run', '--policy', 'x', '--', 'true'], 2, 'did you mean --policies?'],
    [['run', '--state', '--policies', 'x', '--', 'true'], 2, '--state requires a value'],
    [['completion', '--policies', 'x'], 2, 'unknown flag --policies: this command accepts no flags'],
    [
      ['run', '--policies', 'x', '--user-issuer', 'y', '--user-claim', 'z', '--', 'true'],
      2,
      '--user-claim, --user-issuer: requires --user-keys FILE',
    ],
    [['run', '--join', '127.0.0.1:15580', '--', 'true'], 2, 'such as http://127.0.0.1:15580'],
    [['rnu'], 2, 'did you mean run?'],
    [['explain'], 1, 'no recent denial found on this machine'],
    [['check'], 2, 'missing argument PATH'],
  ])('%j exits with %d and prints a usage hint', async (words, code, text) => {
    const end = await flyball(words);
    expect([end.code, end.out]).toEqual([code, '']);
    expect(end.err).toContain(text);
  });

  it('conflicting base URLs are rejected, so that prompts cannot go to an unintended host', async () => {
    const end = await flyball(['run', '--policies', policies(), '--', 'true'], {
      env: { OPENAI_BASE_URL: 'http://a.example/v1', OPENAI_API_BASE: 'http://b.example/v1' },
    });
    expect([end.code, end.err.includes('specify different addresses')]).toEqual([125, true]);
  });
});
