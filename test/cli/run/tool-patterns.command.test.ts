// The warning of `flyball run` about tool patterns that match nothing.

import { expect, it } from 'vitest';
import { ASK, run, useProvider } from './run-script.ts';

useProvider();

const TOOLS = ['Bash', 'Read'].map((name) => ({ type: 'function', function: { name } }));
const OFFER = ASK.replace('messages:', `tools: ${JSON.stringify(TOOLS)}, messages:`);
const FLAGS = ['--deny-tools', 'delete_*,read'];

it('names an unmatched pattern while the agent runs, and again in the summary', async () => {
  const { err } = await run(`${OFFER} console.error('agent is done')`, FLAGS).finished;
  const warning = expect.stringContaining(
    'flyball: warning: no tool that the agent has offered matches:\n' +
      '  --deny-tools "delete_*": did you mean action:DeleteFiles?\n',
  );
  expect(err.split('agent is done')).toEqual([warning, warning]);
  expect(err).not.toContain('"read"');
});

it('lists unmatched patterns in the JSON summary, and prints nothing else', async () => {
  const { err } = await run(OFFER, [...FLAGS, '--summary', 'json']).finished;
  expect(JSON.parse(err).unmatchedToolPatterns).toEqual([
    { policy: 'default/command-line', field: 'restrictedTools', pattern: 'delete_*' },
  ]);
});
