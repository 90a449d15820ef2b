import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync } from 'node:fs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { findLeftoverProcesses } from '../../../cli/run/observe/leftover-processes.ts';
import { describeLeftoverProcesses } from '../../../cli/run/output/leftover-warning.ts';
import { folderOf } from '../../temporary-folder.ts';

/** A URL that no other process has. */
const newUrl = (): string => `http://127.0.0.1:1/${randomUUID()}`;

/** Starts a detached Node process that runs `script` and stays until the test ends. Resolves to its pid. */
async function startWith(env: NodeJS.ProcessEnv, script = ''): Promise<number | undefined> {
  const words = ['-e', `${script}; console.log(); process.stdin.resume()`, 'secret'];
  const child = spawn(process.execPath, words, { env, detached: true });
  onTestFinished(() => void child.kill());
  await once(child.stdout, 'data');
  return child.pid;
}

describe('on this platform', () => {
  it("finds a process that has kept one of the run's URLs, and no other", async () => {
    const [own, run] = [{ HTTP_PROXY: newUrl() }, { HTTPS_PROXY: newUrl(), FLYBALL_URL: newUrl() }];
    const [pid] = await Promise.all([
      startWith({ HTTPS_PROXY: run.HTTPS_PROXY }),
      startWith({ HTTPS_PROXY: `${run.HTTPS_PROXY}0` }),
      startWith(own),
    ]);
    const found = await findLeftoverProcesses(
      { ...own, ...run },
      { ...process.env, ...own },
      process.platform,
    );
    expect(found).toEqual([{ pid, name: 'node' }]);
  });

  // On macOS, a title hides the environment.
  it.runIf(process.platform === 'linux')('omits arguments that a process has put into its name', async () => {
    const run = { FLYBALL_URL: newUrl() };
    await startWith(run, 'process.title = "npm exec secret"');
    const found = await findLeftoverProcesses(run, process.env, process.platform);
    expect(found.map(({ name }) => name)).toEqual([expect.stringMatching(/^(?:npm|node)$/)]);
  });
});

describe('on macOS', () => {
  const run = { HTTPS_PROXY: 'http://127.0.0.1:5000' };
  const withPs = (script: string): NodeJS.ProcessEnv => {
    const folder = folderOf({ ps: `#!/bin/sh\n${script}` });
    chmodSync(folder.pathOf('ps'), 0o755);
    return { PATH: folder.path };
  };

  it('reads the environments that ps prints, and then asks only for the names', async () => {
    const env = withPs(`case "$*" in
      -xEww*) echo '  7 zsh HOME=/Users/me'
        echo '812 tmux new secret HOME=/Users/me HTTPS_PROXY=http://127.0.0.1:5000'
        echo '813 other HTTPS_PROXY=http://127.0.0.1:50001 HOME=/Users/me' ;;
      *'ucomm= -p 812') echo '812 tmux            ' ;;
    esac`);
    expect(await findLeftoverProcesses(run, env, 'darwin')).toEqual([{ pid: 812, name: 'tmux' }]);
  });

  describe('a process whose environment is hidden, as by a title', () => {
    const SELF = process.pid;
    const [SHELL, SERVER, NPM, OTHER] = [SELF + 1, SELF + 2, SELF + 3, SELF + 4];
    type Row = readonly [pid: number, parent: number, group: number, command: string, state?: string];
    const asJob: Row = [SELF, SHELL, SELF, 'flyball run HOME=/'];
    const inScript: Row = [SELF, SHELL, SHELL, 'flyball run HOME=/'];
    const server = `node server.js HTTPS_PROXY=${run.HTTPS_PROXY}`;

    it.each<readonly [rule: string, rows: readonly Row[], expected: readonly number[]]>([
      [
        'is found as an orphan of the run, with its children',
        [asJob, [OTHER, NPM, OTHER, 'next-server'], [NPM, 1, SELF, 'npm run dev']],
        [NPM, OTHER],
      ],
      [
        'is found in the process group of a leftover process',
        [inScript, [NPM, 1, NPM, 'npm start --port=1'], [SERVER, NPM, NPM, server]],
        [SERVER, NPM],
      ],
      [
        'is found as the child of a leftover process',
        [inScript, [SERVER, 1, SERVER, server], [NPM, SERVER, NPM, 'npm start']],
        [SERVER, NPM],
      ],
      ["is omitted if it is part of the run's pipeline", [asJob, [OTHER, SHELL, SELF, 'tee log']], []],
      ['is omitted if it is unrelated', [asJob, [NPM, 1, NPM, 'npm start']], []],
      [
        'is omitted if it may belong to the script that started the run',
        [inScript, [SHELL, 1, SHELL, 'sh script'], [NPM, 1, SHELL, 'npm start'], [SERVER, 1, SHELL, server]],
        [SERVER],
      ],
      ['is omitted if it is a zombie', [asJob, [NPM, 1, SELF, '<defunct>', 'Z+']], []],
      ['is not confused with one that has dropped the URLs', [asJob, [OTHER, 1, SELF, 'node HOME=/']], []],
    ])('%s', async (_rule, rows, expected) => {
      const env = withPs(`case "$*" in
        -xEww*) echo '${rows.map(([pid, , , command]) => `${pid} ${command}`).join('\n')}' ;;
        '-x -o pid= -o ppid= -o pgid= -o state=')
          echo '${rows.map(([pid, parent, group, , state = 'S']) => ` ${pid}  ${parent}  ${group} ${state}`).join('\n')}' ;;
        *) IFS=,; printf '%s node\\n' $6 ;;
      esac`);
      expect((await findLeftoverProcesses(run, env, 'darwin')).map(({ pid }) => pid)).toEqual(expected);
    });
  });

  it('omits a process that exits just after the command', async () => {
    const env = withPs(`case "$*" in
      -xEww*) [ -e "$0.seen" ] || echo '812 mcp HTTPS_PROXY=http://127.0.0.1:5000' ;;
      *) : >"$0.seen"; echo '812 mcp' ;;
    esac`);
    expect(await findLeftoverProcesses(run, env, 'darwin')).toEqual([]);
  });

  it('finds nothing if ps is missing', async () => {
    expect(await findLeftoverProcesses(run, { PATH: folderOf().path }, 'darwin')).toEqual([]);
  });
});

it('the text names the first processes, and counts the others', () => {
  const text = describeLeftoverProcesses([1, 2, 3, 4, 5, 6, 7].map((pid) => ({ pid, name: 'java' })));
  expect(text).toMatch(/java \(pid 5\)\n {2}and 2 more/);
  expect(describeLeftoverProcesses([])).toBe('');
});
