// `make proof`: runs the same agents with the same budget and injected faults through Flyball and other gateways
// (bench/README.md, "Proof").
//
// ONLY selects gateways, SEED varies the calls, and WRITE=1 writes the figures to bench/results.md. Exits with 1 if
// Flyball violates its guarantee.

import { readFileSync, writeFileSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { fileURLToPath } from 'node:url';
import { machineLine } from '../machine-line.ts';
import { meanCallTokens } from './calls.ts';
import { ENVOY } from './envoy/envoy.ts';
import { FLYBALLS } from './flyball/flyball.ts';
import { brokenPromises } from './judge.ts';
import { LITELLMS } from './litellm/litellm.ts';
import { outsidePeers } from './outside-peers.ts';
import { BUDGET_TOKENS, SCENARIOS } from './scenarios.ts';
import { renderTables, withFigures } from './table.ts';
import { type Trial, tryGateway } from './trial.ts';

const { ONLY = '', SEED = '1', WRITE = '' } = process.env;
const PAGE = new URL('../results.md', import.meta.url);

const known = [...FLYBALLS, ...LITELLMS, ENVOY, ...outsidePeers(process.env)];
const ids = known.map(({ id }) => id);
const only = ONLY.split(/[\s,]+/).filter((id) => id !== '');

if (Object.keys(networkInterfaces()).some((name) => name !== 'lo')) {
  refuse('These programs must reach nobody: start them with `make proof`, where there is loopback alone.');
}
if (new Set(ids).size < ids.length) refuse(`Each PEER_NAME needs a name of its own: ${ids.join(' ')}`);
if (only.some((id) => !ids.includes(id))) refuse(`ONLY="${ONLY}": it takes some of ${ids.join(' ')}`);
if (!/^\d{1,9}$/.test(SEED)) refuse(`SEED="${SEED}": it takes a whole number of up to 9 digits`);
if (WRITE === '1' && only.length > 0) refuse('WRITE=1 writes the figures of all gateways: leave out ONLY.');
// The programs run in separate process groups, which terminal signals do not reach. Calling `exit` kills them.
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(130));

const terms = { scenarios: SCENARIOS, budgetTokens: BUDGET_TOKENS, seed: Number(SEED), latencyCalls: 100 };
const machine = machineLine();
const trials: Trial[] = [];
for (const gateway of known.filter(({ id }) => only.length === 0 || only.includes(id))) {
  const folder = `.cache/proof/runs/${gateway.id}`;
  const startMs = performance.now();
  process.stderr.write(`${gateway.name} (logs in ${folder}): `);
  trials.push(await tryGateway(gateway, terms, fileURLToPath(new URL(`../../${folder}`, import.meta.url))));
  console.error(`${Math.round((performance.now() - startMs) / 1_000)} s`);
}

const yardstick = { ...terms, meanCallTokens: meanCallTokens() };
const broken = brokenPromises(trials, yardstick);
const text = [`Seed ${SEED}, on ${machine}.`, renderTables(trials, yardstick), ...broken].join('\n\n');
console.log(`\n${text}`);
if (WRITE === '1') writeFileSync(PAGE, withFigures(readFileSync(PAGE, 'utf8'), text));
process.exitCode = broken.length > 0 ? 1 : 0;

function refuse(sentence: string): never {
  console.error(sentence);
  process.exit(2);
}
