// A caller cannot tell a command under `flyball run` from the bare command. Each test observes both, and compares them.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { attempt } from '../../../../core/common/attempt.ts';

const FLYBALL = join(import.meta.dirname, '../../../../bin/flyball');
const RUN = [FLYBALL, 'run', '--port', '0', '--health-port', '0', '--state', 'none', '--'];

const SIGNALS = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGALRM', 'SIGWINCH'] as const;

/** Prints each signal that it receives. A test sends SIGUSR2 to learn that all earlier signals have arrived. */
const LISTENER = [
  process.execPath,
  '-e',
  `for (const name of ${JSON.stringify([...SIGNALS, 'SIGUSR2'])}) process.on(name, () => console.log(name));
   setInterval(() => {}, 1e6); console.log('ready');`,
];

const sh = (script: string) => ['/bin/sh', '-c', script];

/** Starts `words` as the leader of a process group, from a shell that has run `setup`. */
function start(words: readonly string[], setup: string) {
  const home = mkdtempSync(join(tmpdir(), 'flyball-process-'));
  const child = spawn('/bin/bash', ['-c', `ulimit -c 0; ${setup}\nexec "$@"`, 'bash', ...words], {
    cwd: home,
    env: { PATH: process.env.PATH, HOME: home, TMPDIR: home },
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const pid = Number(child.pid);
  const closed = once(child, 'close');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  onTestFinished(async () => {
    attempt(() => process.kill(-pid, 'SIGKILL'));
    await closed;
    rmSync(home, { recursive: true, maxRetries: 3 });
  });
  const nextLine = async () => (await lines.next()).value;
  return {
    pid,
    nextLine,
    send: (target: number, signal: NodeJS.Signals) => process.kill(target, signal) && nextLine(),
    /** Resolves once no process holds the output open. */
    end: async () => {
      const out = await Array.fromAsync(lines);
      const [code, signal] = await closed;
      return { out, status: signal ?? code };
    },
  };
}

type Started = ReturnType<typeof start>;

/** Returns what `observe` sees of the bare command, and fails if it sees something else under a run. */
async function compare(
  command: readonly string[],
  { setup = '', observe = (started: Started): Promise<unknown> => started.end() } = {},
) {
  const bare = await observe(start(command, setup));
  expect(await observe(start([...RUN, ...command], setup))).toEqual(bare);
  return bare;
}

it.each([0, 7, 130, 255])('a run exits with the code of its command: %d', async (code) => {
  expect(await compare(sh(`exit ${code}`))).toEqual({ out: [], status: code });
});

it.each(['INT', 'TERM', 'KILL', 'PIPE', 'SEGV', 'USR1'])(
  'a run dies of the SIG%s that killed its command',
  async (name) => {
    expect(await compare(sh(`kill -s ${name} $$`))).toEqual({ out: [], status: `SIG${name}` });
  },
);

it('the command inherits the same descriptors, and no others', async () => {
  const setup = 'echo a >a; echo b >b; exec 3<a 7>&1 10<b 11< <(echo c) 40< <(echo d)';
  const list = 'for n in {3..63}; do [ -e /dev/fd/$n ] && printf "$n "; done';
  const script = `for n in 3 10 11 40; do cat <&$n >&7; done; ${list}; exit 0`;
  expect(await compare(['/bin/bash', '-c', script], { setup })).toEqual({
    out: ['a', 'b', 'c', 'd', '3 7 10 11 40 '],
    status: 0,
  });
});

it("the launcher does not change or add the caller's variables", async () => {
  const setup = 'export main=1 self=2 root=3 node=4 link=5';
  const command = sh('echo $main $self $root $node $link $FLYBALL_INHERITED');
  expect(await compare(command, { setup })).toEqual({ out: ['1 2 3 4 5'], status: 0 });
});

it('signals that the caller ignores, as nohup does, stay ignored', async () => {
  const command = sh('kill -s HUP 0; kill -s INT 0; echo alive; kill -s TERM $$');
  expect(await compare(command, { setup: 'trap "" HUP INT' })).toEqual({ out: ['alive'], status: 'SIGTERM' });
});

it.each([
  ['the process', 1],
  ['the process group, as Ctrl-C does', -1],
])('the command receives each signal once if it is sent to %s', async (_, sign) => {
  const observe = async ({ pid, nextLine, send }: Started) => {
    await nextLine();
    await send(pid, 'SIGUSR2');
    const seen = [];
    for (const signal of SIGNALS) seen.push(await send(sign * pid, signal), await send(pid, 'SIGUSR2'));
    return seen;
  };
  expect(await compare(LISTENER, { observe })).toEqual(SIGNALS.flatMap((signal) => [signal, 'SIGUSR2']));
});

it('SIGKILL ends the command, even right after it has survived another signal', async () => {
  const observe = async ({ pid, nextLine, send, end }: Started) => {
    await nextLine();
    await send(pid, 'SIGUSR2');
    await send(-pid, 'SIGTERM');
    process.kill(pid, 'SIGKILL');
    return end();
  };
  expect(await compare(LISTENER, { observe })).toEqual({ out: [], status: 'SIGKILL' });
});

it('nested runs pass on each signal once, and SIGKILL ends them all', async () => {
  const { pid, nextLine, send, end } = start([...RUN, ...RUN, ...LISTENER], '');
  await nextLine();
  await send(pid, 'SIGUSR2');
  expect([await send(-pid, 'SIGINT'), await send(pid, 'SIGUSR2')]).toEqual(['SIGINT', 'SIGUSR2']);
  process.kill(pid, 'SIGKILL');
  expect(await end()).toEqual({ out: [], status: 'SIGKILL' });
});
