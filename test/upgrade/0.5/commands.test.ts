// What the commands print for the state folder of a user of version 0.5.

import { once } from 'node:events';
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { explain } from '../../../cli/explain/explain.ts';
import { usage } from '../../../cli/history/usage.ts';
import { registerThisProcess } from '../../../cli/machine/registry.ts';
import { top } from '../../../cli/top/top.ts';
import { temporaryFolder } from '../../temporary-folder.ts';
import { copyState, EXPECTED, readOutput, readSample } from './sample.ts';

const { userState, running } = EXPECTED;

describe('usage', () => {
  const readUsage = (words: string) => readOutput(usage, words, copyState('user-state').env);

  it.each(['session', 'project'] as const)('by %s is unchanged', async (by) => {
    expect(JSON.parse(await readUsage(`--period 2027 --by ${by} --json`))).toMatchObject(userState[by]);
  });

  it('lists the last week, and the five plan windows', async () => {
    expect(JSON.parse(await readUsage('--json'))).toMatchObject(userState.budgets);
  });

  it('keeps the positions of its CSV columns', async () => {
    const expected = userState.csv.trimEnd().split('\r\n');
    const lines = (await readUsage('--period 2027 --by session --csv')).trimEnd().split('\r\n');
    // Later versions may append columns.
    expect(lines.map((line, at) => `${line},`.slice(0, `${expected[at]},`.length))).toEqual(
      expected.map((line) => `${line},`),
    );
  });
});

/** Returns the start time of this process, in the format of the registry. */
function readStartTime(): string {
  const home = temporaryFolder();
  registerThisProcess({ XDG_STATE_HOME: home }, 1, { name: '', storage: 'memory', outerPids: [] }, true);
  return JSON.parse(readFileSync(join(home, `flyball/running/${process.pid}-1.json`), 'utf8')).started;
}

/** Copies the entry of the killed run to this process's pid and a port with its responses. Returns the requested paths. */
async function impersonateRun(state: string, started: string): Promise<readonly string[]> {
  const paths: string[] = [];
  const server = createServer(({ url = '' }, response) => {
    paths.push(url);
    const body = running.answers[url.replace(/\?.*/, '')];
    response.writeHead(body ? 200 : 404, { 'content-type': 'application/json' });
    response.end(JSON.stringify(body ?? {}));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const folder = join(state, 'running');
  const entry = join(folder, `${process.pid}-${(server.address() as AddressInfo).port}`);
  for (const file of readdirSync(folder).filter((name) => name.startsWith(running.entry)))
    copyFileSync(join(folder, file), file.replace(running.entry, entry));
  const details = JSON.parse(readSample(`user-state/running/${running.entry}.json`));
  writeFileSync(`${entry}.json`, JSON.stringify({ ...details, started }));
  return paths;
}

/** A state folder with a live run, so that no command falls back to the default port. */
async function copyWithLiveRun() {
  const copy = copyState('user-state');
  await impersonateRun(copy.state, readStartTime());
  return copy;
}

it('explain prints the saved denials unchanged', async () => {
  const { env } = await copyWithLiveRun();
  for (const denial of userState.denials)
    expect(JSON.parse(await readOutput(explain, `${denial.decision.id} --json`, env))).toMatchObject(denial);
});

it('top rejects a live run of 0.5 with the step to take, and ignores an entry with another start time', async () => {
  const { state, env } = await copyWithLiveRun();
  const ignoredPaths = await impersonateRun(state, 'earlier');
  await expect(readOutput(top, '--once --json', env)).rejects.toThrow('upgrade it to 0.7 first');
  expect(ignoredPaths).toEqual([]);
});
