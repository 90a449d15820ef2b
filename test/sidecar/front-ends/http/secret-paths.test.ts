// A token in the path of an HTTP tool is redacted in records, but rules and limits still see it.

import { expect, it, onTestFinished } from 'vitest';
import { toRecordedName } from '../../../../core/call/tool-name.ts';
import { matchesTool } from '../../../../core/policy/agent-tools.ts';
import { policyOf, startGoverned } from '../../governed.ts';
import { serve } from '../../observe/otlp/collectors.ts';

const [BOT, OTHER_BOT] = ['bot12:9f2c4e7a1b8d40c6a3e5', 'bot34:71d0b3c95e2a48f6c1d7'];
const HOOK = '5b8e1c0d9a7f42e3b6c4';
const ONE_EACH = 'name: each, unit: Requests, per: [tool], budget: {limit: 1, period: Total}';
const UNREACHED = '{name: all, unit: Requests, budget: {limit: 100, period: Total}}';

/** Calls these paths in order. Returns the statuses, and everything that the sidecar has said about the calls. */
async function callPaths(policies: string, paths: readonly string[]) {
  const upstreams = new Map([['chat', await serve((_, response) => response.end('{}'))]]);
  const governed = await startGoverned({ policies, settings: { upstreams } });
  onTestFinished(() => governed.close());
  const statuses: number[] = [];
  let said = '';
  for (const path of paths) {
    const response = await fetch(`${governed.url}/upstream/chat/${path}`, { method: 'POST', body: '{}' });
    statuses.push(response.status);
    said += await response.text();
  }
  for (const view of ['usage', 'limits']) said += await (await fetch(`${governed.url}/v1/${view}`)).text();
  return { statuses, said };
}

it.each<[string, string, string[], number[]]>([
  ['per: [tool]', policyOf([`{${ONE_EACH}}`]), [BOT, OTHER_BOT, BOT.toUpperCase()], [200, 200, 429]],
  [
    'a limit that matches a later segment',
    policyOf([`{${ONE_EACH}, match: {tools: ['5b*']}}`]),
    [`hooks/${HOOK}`, `other/${HOOK}`, HOOK],
    [200, 429, 429],
  ],
  [
    'an override',
    policyOf([`{${ONE_EACH}, overrides: [{key: {tool: 'bot12:*'}, limit: 2}]}`]),
    [BOT, BOT, BOT, OTHER_BOT, OTHER_BOT],
    [200, 200, 429, 200, 429],
  ],
  [
    'allowedTools',
    policyOf([UNREACHED], "  allowedTools: ['bot12:*', send]\n"),
    [`${BOT}/send`, `${OTHER_BOT}/send`],
    [200, 403],
  ],
  [
    'restrictedTools',
    policyOf([UNREACHED], '  restrictedTools: [deleteMessage]\n'),
    [`${BOT}/sendMessage`, `${BOT}/deleteMessage`],
    [200, 403],
  ],
  [
    'a stop of the recorded name',
    policyOf([UNREACHED], `  stops: [{tool: ${toRecordedName(BOT)}}]\n`),
    [`${BOT}/send`, `${OTHER_BOT}/send`],
    [403, 200],
  ],
  [
    'a stop of the key that an override has given it',
    policyOf([UNREACHED], `  stops: [{tool: 'bot12:${toRecordedName(BOT)}'}]\n`),
    [BOT, OTHER_BOT],
    [403, 200],
  ],
  [
    'a limit on the recorded name, as from flyball suggest,',
    policyOf([`{${ONE_EACH}, match: {tools: [${toRecordedName(BOT)}]}}`]),
    [BOT, BOT, OTHER_BOT, OTHER_BOT],
    [200, 429, 200, 200],
  ],
  [
    'an override of the recorded name',
    policyOf([`{${ONE_EACH}, overrides: [{key: {tool: ${toRecordedName(BOT)}}, limit: 2}]}`]),
    [BOT, BOT, BOT, OTHER_BOT, OTHER_BOT],
    [200, 200, 429, 200, 429],
  ],
  [
    'a condition on call.tool',
    policyOf([UNREACHED], `  restrictedCalls: [{tools: ['*'], when: 'call.tool.startsWith("bot34")'}]\n`),
    [BOT, OTHER_BOT],
    [200, 403],
  ],
])('%s applies to a path with a token, which is not recorded', async (_, policies, paths, expected) => {
  const { statuses, said } = await callPaths(policies, paths);
  expect(statuses).toEqual(expected);
  expect(said).toMatch(/redacted-[\da-f]{8}/);
  expect(said).not.toMatch(/9f2c4e7a|71d0b3c9|5b8e1c0d/i);
});

it('a rule that names a tool in full matches its recorded name, which is all that flyball simulate has', () => {
  const recorded = [toRecordedName('jobs_by_key_v20240601')];
  expect(matchesTool(['Jobs_By_Key_v20240601'], recorded)).toBe(true);
  expect(matchesTool(['jobs_by_key_v20240602'], recorded)).toBe(false);
});
