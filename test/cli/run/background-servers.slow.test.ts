// What `flyball run` does about background servers, with stand-ins for the agents. The real agents are in
// test/real-agents/terminal/.

import { chmodSync, readFileSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { flyball, startOnTerminal, startServe } from '../flyball.ts';

/** Rejects arguments that match $UNKNOWN, as another version would. Otherwise prints them. */
const AGENT = `#!/bin/sh
case "$*" in \${UNKNOWN:-none}) exit 2 ;; esac
echo "started with [$*]"
`;

function installed(more: NodeJS.ProcessEnv = {}): NodeJS.ProcessEnv {
  const folder = folderOf({ codex: AGENT, opencode: AGENT });
  for (const name of ['codex', 'opencode']) chmodSync(folder.pathOf(name), 0o755);
  return { PATH: `${folder.path}:${process.env.PATH}`, CODEX_HOME: folder.path, ...more };
}

const summaryOf = (err: string) => JSON.parse(/^\{"exitCode".*/m.exec(err)?.[0] ?? '');

describe.runIf(process.platform === 'linux')('Codex in a terminal', () => {
  it.each([
    ['gets its switch', ['codex', 'resume'], '', '--no-daemon resume'],
    ['gets it behind a wrapper script', ['sh', '-c', 'codex "a b"'], '', '--no-daemon a b'],
    ['does not get it twice', ['codex', 'resume', '--no-daemon'], '', 'resume --no-daemon'],
    [
      'gets an override if it lacks the switch',
      ['codex'],
      '--no-daemon*',
      '-c features.daemon_auto_start=false',
    ],
    ['is started unchanged if it accepts neither', ['codex', 'hi'], '-*', 'hi'],
  ])('%s', async (_, command, UNKNOWN, expected) => {
    const words = ['run', '--base-urls', 'keep', '--', ...command];
    const { out } = await startOnTerminal(words, installed({ UNKNOWN })).finished;
    expect(out).toContain(`started with [${expected}]`);
  });
});

describe('any command', () => {
  const PRINT = [
    'sh',
    '-c',
    'echo "$CLAUDE_CODE_DISABLE_AGENT_VIEW $CLINE_SESSION_BACKEND_MODE [$CODEX_EXEC_SERVER_URL]"',
  ];

  it("gets the agents' switches in place of conflicting values, and keeps Codex's own executor", async () => {
    const env = { CLAUDE_CODE_DISABLE_AGENT_VIEW: '0', CODEX_EXEC_SERVER_URL: 'ws://127.0.0.1:9' };
    expect((await flyball(['run', '--', ...PRINT], { env })).out).toBe('1 local [ws://127.0.0.1:9]\n');
  });

  it('gets them under --join', async () => {
    const policy = policyOf(['{name: calls, unit: Requests, rates: [{limit: 1, window: 1h}]}']);
    const serve = await startServe(['--policies', folderOf({ 'p.yaml': policy }).pathOf('p.yaml')]);
    onTestFinished(() => serve.stop());
    expect((await flyball(['run', '--join', serve.url, '--', ...PRINT])).out).toBe('1 local []\n');
  });

  it.each(['all', 'off'])(
    'has a daemon that it left named in the summary, under --capture %s',
    async (mode) => {
      const file = folderOf().pathOf('pid');
      // macOS hides the environment of its own programs, such as sleep.
      const line = `'${process.execPath}' -e 'setTimeout(() => {}, 600_000)' </dev/null >/dev/null 2>&1 & echo $! >${file}`;
      const { err } = await flyball(['run', '--capture', mode, '--summary', 'json', '--', 'sh', '-c', line]);
      const pid = Number(readFileSync(file, 'utf8'));
      process.kill(pid);
      expect(summaryOf(err).leftoverProcesses).toEqual([{ pid, name: 'node' }]);
    },
  );

  it('has no process named if it left none', async () => {
    const { err } = await flyball(['run', '--capture', 'all', '--summary', 'json', '--', 'true']);
    expect(summaryOf(err).leftoverProcesses).toEqual([]);
  });
});

describe('a command that works only through a server outside the run', () => {
  const ATTACH = ['--', 'opencode', 'attach', 'http://127.0.0.1:9'];

  it('is started with a warning in a script', async () => {
    const { code, out, err } = await flyball(['run', ...ATTACH], { env: installed() });
    expect([code, out]).toEqual([0, 'started with [attach http://127.0.0.1:9]\n']);
    expect(err).toContain('warning: cannot govern this opencode command');
  });

  it('is not started under --require-governed', async () => {
    const { code, out } = await flyball(['run', '--require-governed', ...ATTACH], { env: installed() });
    expect([code === 0, out]).toEqual([false, '']);
  });

  it.runIf(process.platform === 'linux')(
    'is not started in a terminal, where its UI would hide a warning',
    async () => {
      const { code, out } = await startOnTerminal(['run', ...ATTACH], installed()).finished;
      expect([code === 0, out.includes('started with')]).toEqual([false, false]);
      expect(out).toContain('cannot govern this opencode command');
    },
  );
});
