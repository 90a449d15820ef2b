// What a run says about the name of its agent.

import { expect, it } from 'vitest';
import { run } from '../../../cli/run/run.ts';
import { stop } from '../../../cli/stops/commands.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { folderOf } from '../../temporary-folder.ts';
import { invoke } from '../invoke.ts';

type Setup = { readonly flags?: readonly string[]; readonly agents?: string; readonly stopped?: string };

/** Runs an empty script, and returns the messages of the run. */
async function messagesOf(
  script: string,
  { flags = [], agents = '"*"', stopped }: Setup = {},
): Promise<string> {
  const limit = `{name: calls, match: {agents: [${agents}]}, unit: Requests, rates: [{limit: 3, window: 1s}]}`;
  const folder = folderOf({ 'p.yaml': policyOf([limit]), [script]: '' });
  const env = { XDG_STATE_HOME: folder.path };
  if (stopped !== undefined) await invoke(stop, ['--agent', stopped], env);
  const own = [
    '--policies',
    folder.pathOf('p.yaml'),
    '--port',
    '0',
    '--health-port',
    '0',
    '--capture',
    'off',
  ];
  const { code, err } = await invoke(
    run,
    [...own, ...flags, '--', process.execPath, folder.pathOf(script)],
    env,
  );
  expect(code, err).toBe(0);
  return err;
}

it("says that a stop on the interpreter does not apply to the script's agent", async () => {
  const err = await messagesOf('review.mjs', { stopped: 'node' });
  expect(err).toContain(
    'flyball: the stop on agent node does not apply to this agent, which is named review\n',
  );
  expect(err).not.toContain('is stopped');
});

it.each([
  ['rev*', []],
  ['helper', ['--agents', 'helper']],
])('reports the stop on %s, which applies to the run', async (stopped, flags) => {
  expect(await messagesOf('review.mjs', { stopped, flags })).toContain(`agent ${stopped} is stopped by`);
});

it('says that the rules of a policy for the interpreter do not apply', async () => {
  expect(await messagesOf('review.mjs', { agents: 'node' })).toMatch(
    /the rules for agent node in .* do not apply to this agent, which is named review after its script.*--agent node\n/,
  );
});

it.each([
  ['日本語.mjs', 'agent'],
  ['🤖bot.mjs', 'agent'],
  ['+x.mjs', 'agent'],
  ['bot日本.mjs', 'bot--'],
])('says that %s shares the name %s', async (script, name) => {
  expect(await messagesOf(script)).toMatch(new RegExp(`this agent is named ${name}, .*--agent NAME\\n`));
});

it.each<[string, Setup]>([
  ['agent.mjs', {}],
  ['review.mjs', { agents: 'node, review' }],
  ['日本語.mjs', { agents: 'node', flags: ['--agent', 'own'] }],
])('says nothing about the name of %s with %j', async (script, setup) => {
  expect(await messagesOf(script, setup)).not.toContain('is named');
});
