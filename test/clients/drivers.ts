// A project outside the checkout that has installed both clients as docs/guides/your-own-code.md#limit-a-function
// describes, and programs that use them.

import { cpSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { scriptOf } from '../../e2e/manual.ts';
import { type Finished, flyball, type Running, startFlyball } from '../cli/flyball.ts';
import { createFolder, type Folder } from '../folder.ts';

export const ROOT = join(import.meta.dirname, '../..');

export const CLIENTS = ['TypeScript', 'Python', 'async Python'] as const;
export type Client = (typeof CLIENTS)[number];

/** One call of a wrapped function. The fields that are not described are options of `limited`. */
export type DriverCall = {
  readonly tool: string;
  readonly args?: object;
  /** The usage that the function reports. The driver reports it twice. */
  readonly usage?: object;
  /**
   * By default the function returns `done`.
   * - throw: it throws `own`. cancel: its caller cancels it. hang: it waits for nothing (TypeScript).
   * - block: it prints `"running"`, and blocks its thread until it reads a byte.
   * - leave: the caller cancels when it reads a byte, or at SIGINT if it is synchronous.
   * - fork: a child makes a call and exits, then as `block`. fork-and-stay: that child blocks (Python).
   */
  readonly does?: 'throw' | 'cancel' | 'hang' | 'block' | 'leave' | 'fork' | 'fork-and-stay';
  /**
   * The number of calls to fail or cancel. The result is how many did, and `runs` is the maximum run count of any one.
   */
  readonly count?: number;
  readonly user?: string;
  readonly userToken?: string;
  readonly session?: string;
  readonly upstream?: string;
  readonly costUsd?: number;
  readonly timeoutMs?: number;
};

/** The line that a driver prints for each call. */
export type DriverResult = {
  /** How often the function ran. */
  readonly runs: number;
  readonly result?: unknown;
  readonly error?: string;
  readonly denied?: Readonly<Record<'message' | 'class' | 'reason' | 'decisionId', string>>;
};

export class Project {
  readonly folder: Folder = createFolder({ 'package.json': '{"type": "module"}' });

  /** With these variables, npm and pip use no network and install into the project. */
  readonly env: NodeJS.ProcessEnv = {
    PATH: [dirname(process.execPath), join(ROOT, '.venv/bin'), join(ROOT, 'bin'), process.env.PATH].join(':'),
    npm_config_offline: 'true',
    npm_config_audit: 'false',
    npm_config_update_notifier: 'false',
    PIP_NO_INDEX: '1',
    // pip reads this as the value of "build isolation".
    PIP_NO_BUILD_ISOLATION: '0',
    PIP_DISABLE_PIP_VERSION_CHECK: '1',
    PIP_TARGET: this.folder.pathOf('site'),
    PYTHONPATH: this.folder.pathOf('site'),
    FLYBALL_URL: undefined,
  };

  /** Installs the clients from the files in Flyball's package. */
  async install(): Promise<void> {
    for (const name of ['driver.mjs', 'driver.py'])
      cpSync(join(import.meta.dirname, name), this.folder.pathOf(name));
    // Pack without scripts, because `prepare` would rebuild the checkout while other tests use it.
    const { name, version, files } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));
    cpSync(join(ROOT, 'clients'), this.folder.pathOf('source/clients'), { recursive: true });
    this.folder.write('source/package.json', JSON.stringify({ name, version, files }));
    await this.shell('tar -xzf "$(npm pack --silent ./source)"');
    await this.shell(scriptOf('docs/guides/your-own-code.md#install-a-client'), {
      FLYBALL: this.folder.pathOf('package'),
    });
  }

  /** Runs a script in the project. Rejects if one of its commands fails. */
  async shell(script: string, env: NodeJS.ProcessEnv = {}): Promise<Finished> {
    const words = ['-ec', `cd '${this.folder.path}'\n${script}`];
    const end = await flyball(words, { file: 'sh', env: { ...this.env, ...env } });
    if (end.code !== 0) throw new Error(`${script} ended with ${end.code}: ${end.out}${end.err}`);
    return end;
  }

  /** The command that makes these calls, one after the other. */
  command(client: Client, calls: readonly DriverCall[]): readonly string[] {
    if (client === 'TypeScript')
      return [process.execPath, this.folder.pathOf('driver.mjs'), JSON.stringify(calls)];
    const form = client === 'Python' ? 'sync' : 'async';
    // With this flag, Python reports unclosed sockets and task exceptions that were never retrieved.
    const python = [join(ROOT, '.venv/bin/python'), '-W', 'error'];
    return [...python, this.folder.pathOf('driver.py'), form, JSON.stringify(calls)];
  }

  start(client: Client, calls: readonly DriverCall[], env: NodeJS.ProcessEnv): Running {
    const [file = '', ...words] = this.command(client, calls);
    return startFlyball(words, { file, env: { ...this.env, ...env }, keepsInput: true });
  }
}

/** The result of each call. Rejects if the driver fails or warns. */
export async function resultsOf({ finished }: Running): Promise<readonly DriverResult[]> {
  const { code, out, err } = await finished;
  if (code !== 0 || err !== '') throw new Error(`the driver ended with ${code}: ${out}${err}`);
  return out
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line));
}
