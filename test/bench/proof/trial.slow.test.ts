import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { drawCall } from '../../../bench/proof/calls.ts';
import { brokenPromises } from '../../../bench/proof/judge.ts';
import { outsidePeers } from '../../../bench/proof/outside-peers.ts';
import type { Scenario } from '../../../bench/proof/scenarios.ts';
import { renderTables } from '../../../bench/proof/table.ts';
import { type Trial, tryGateway } from '../../../bench/proof/trial.ts';
import { temporaryFolder } from '../../temporary-folder.ts';

const PEER = fileURLToPath(new URL('./peer/main.ts', import.meta.url));
const CALM: Scenario = { name: 'calm', agents: 2, tokenMs: 0, abortShare: 0 };
const TERMS = { scenarios: [CALM], budgetTokens: 2_000, seed: 1, latencyCalls: 2, meanCallTokens: 100 };

/** Runs a trial with this shell script as the peer gateway PEER_MINE. */
async function tryScript(script: string, terms = TERMS): Promise<Trial> {
  const folder = temporaryFolder();
  const path = join(folder, 'peer');
  writeFileSync(path, `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const [gateway] = outsidePeers({ PEER_MINE: path, PEERS: 'none', PEER_EMPTY: '' });
  if (gateway === undefined) throw new Error('PEER_MINE names no gateway');
  return tryGateway(gateway, terms, join(folder, 'run'));
}

function allowing(calls: number): string {
  return `exec '${process.execPath}' '${PEER}' ${calls} "$@"`;
}

test('detects overspending by a non-enforcing gateway, even with crashes and abandoned streams', async () => {
  const terms = {
    ...TERMS,
    scenarios: [CALM, { ...CALM, name: 'rough', abortShare: 0.5, fault: 'kill' as const }],
  };
  const trial = await tryScript(allowing(Number.POSITIVE_INFINITY), terms);

  const tables = renderTables([trial], terms);
  expect(tables).toMatch(/^\| mine +(\| over \d+\.\d \(\d{3,}\.\d %\) +){2}\|$/m);
  expect(tables).toContain('- mine: trivial 1.0');
  expect(tables).toMatch(/ ms \| +[1-9]\d+ MiB \| +[1-9]\d+ MiB \|/);
  expect(brokenPromises([{ ...trial, gateway: { name: 'mine', promisedCalls: 3.5 } }], terms)).toHaveLength(
    2,
  );
});

test('a scenario ends when every agent is denied, and the agents and the provider count the same tokens', async () => {
  const calls = [0, 1].flatMap((agent) => [0, 1, 2].map((turn) => drawCall(TERMS.seed, CALM, agent, turn)));
  const tokens = calls.reduce((sum, call) => sum + call.inputTokens + call.wantedTokens, 0);

  expect(await tryScript(allowing(3))).toMatchObject({
    books: [{ billedTokens: tokens, servedTokens: tokens, isUnfinished: false }],
  });
});

test.each([
  ['does not run', 'exit 1', /version` failed; PEER_MINE takes the path of a program/],
  [
    'ends',
    '[ "$1" = version ] || { echo no licence; exit 1; }',
    /store ended before it was ready: no licence/,
  ],
  ['denies every call', allowing(0), /far below its budget failed: 429 used up/],
])('a peer gateway that %s is reported as not run, with the reason', async (_, script, reason) => {
  const tables = renderTables([await tryScript(script)], TERMS);

  expect(tables).toContain('- mine: **not run**: ');
  expect(tables).toMatch(reason);
  expect(tables).not.toContain('| mine');
});
