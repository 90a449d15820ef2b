// The commands do not read the responses of a process that is older than 0.7, and say what to do instead.

import { createServer } from 'node:http';
import { expect, it, onTestFinished } from 'vitest';
import { machineApprovals } from '../../../cli/approvals/machine-approvals.ts';
import { EXIT, type Terminal } from '../../../cli/command/command.ts';
import { explain } from '../../../cli/explain/explain.ts';
import { usage } from '../../../cli/history/usage.ts';
import { registerThisProcess } from '../../../cli/machine/registry.ts';
import { mcp } from '../../../cli/mcp/command.ts';
import { top } from '../../../cli/top/top.ts';
import { listen } from '../../../lib/runtime/listen.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

const STEP = /runs flyball 0\.6\.0, which is no longer supported: upgrade it to 0\.7 first/;

/** Registers a stand-in for a `flyball serve` of 0.6. */
async function startOld() {
  const view = JSON.stringify({ flyball: '0.6.0', limits: [], agents: [] });
  const server = createServer((_, response) => response.end(view));
  const port = await listen(server, '127.0.0.1', 0);
  onTestFinished(() => void server.close());
  const env = { XDG_STATE_HOME: folderOf({}).path };
  const entry = { name: 'flyball serve', storage: 'memory', outerPids: [] } as const;
  onTestFinished(registerThisProcess(env, port, entry, true));
  return { env, url: `http://127.0.0.1:${port}` };
}

it('top, explain, usage --url and mcp fail', async () => {
  const { env, url } = await startOld();
  const failed = { code: EXIT.failed, out: '', err: expect.stringMatching(STEP) };
  expect(await invoke(top, ['--once'], env)).toMatchObject(failed);
  expect(await invoke(explain, [], env)).toMatchObject(failed);
  expect(await invoke(usage, ['--by', 'agent', '--url', url], env)).toMatchObject(failed);
  expect(await invoke(mcp, ['--', 'true'], { ...env, FLYBALL_URL: url })).toMatchObject(failed);
});

it('usage and approvals list the rest', async () => {
  const { env } = await startOld();
  expect(await invoke(usage, ['--by', 'agent'], env)).toMatchObject({
    code: 0,
    err: expect.stringMatching(STEP),
  });
  const said: string[] = [];
  const terminal = { env, err: (text: string) => void said.push(text) } as unknown as Terminal;
  expect(await machineApprovals(terminal).approvals()).toEqual([]);
  expect(said).toEqual([expect.stringMatching(STEP)]);
});
