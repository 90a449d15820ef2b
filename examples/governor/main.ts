// `make demo-governor`: a Critical and a Background agent share a model and a database. The database degrades, one
// agent loops, and a person stops it. The scenario runs with and without Flyball at the same time. No traffic leaves
// this machine.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as pause } from 'node:timers/promises';
import { startLiveView } from '../demo/live-view.ts';
import { usePrivateFolder } from '../demo/private-folder.ts';
import { isPassed, renderVerdict } from '../demo/verdict.ts';
import type { Runs } from './books.ts';
import { findingsOf } from './findings.ts';
import { POLICIES, startFlyball } from './flyball.ts';
import { renderPage } from './page.ts';
import { drawPicture, LAG_MS } from './picture.ts';
import { END_MS, PHASES } from './scenario.ts';
import { startStage } from './stage.ts';

const REPORT = join(import.meta.dirname, '../../.cache/demo-governor.html');

/** If the mocks stall for this long, a sidecar considers them overloaded. */
const STALL_MS = 150;

const write = (text: string): void => void process.stdout.write(text);
const { isTTY } = process.stdout;

write(
  'Starting an etcd, a control replica and two sidecars, and two sets of mock model, mock database and two agents ...\n',
);
const [governed, without] = await Promise.all([
  startFlyball(usePrivateFolder()).then(startStage),
  startStage(undefined),
]);
if (!isTTY) write('Figures are with Flyball; those in brackets are without it.\n');

const runs = (): Runs => ({ governed: governed.books(), without: without.books() });
const delays = monitorEventLoopDelay();
delays.enable();
const startMs = Date.now();
const view = startLiveView(() => drawPicture(runs(), Date.now() - startMs, isTTY), isTTY, write);
for (const phase of PHASES) {
  view.say(`${String(phase.fromMs / 1_000).padStart(3)} s  ${phase.event}`);
  await Promise.all([governed.play(phase, startMs), without.play(phase, startMs)]);
  await pause(Math.max(0, startMs + phase.toMs - Date.now()));
}
await pause(Math.max(0, startMs + END_MS + LAG_MS - Date.now()));
view.stop();
const stallMs = Math.round(delays.max / 1e6);
if (stallMs > STALL_MS)
  write(`This machine is busy: the mocks stalled for up to ${stallMs} ms, which affects the figures.\n`);

const findings = findingsOf(runs());
mkdirSync(dirname(REPORT), { recursive: true });
writeFileSync(REPORT, renderPage(runs(), findings, readFileSync(POLICIES, 'utf8')));
const text = `\nAs counted by the mock model, the mock database and the agents:\n\n${renderVerdict(findings)}\nPlots: ${REPORT}\n`;
process.stdout.write(text, () => process.exit(isPassed(findings) ? 0 : 1));
