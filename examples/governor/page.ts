// The report of `make demo-governor`: one HTML file that loads nothing and runs no script.

import { type Finding, isPassed, sumUp, toRows } from '../demo/verdict.ts';
import type { Runs } from './books.ts';
import { CURVES, type Curve } from './curves.ts';
import { renderPlot, topOf } from './plot.ts';
import { FRAUD, MEMES, PATIENCE_MS, PHASES } from './scenario.ts';

const STYLE = `
:root { color-scheme: light dark; --paper: #fff; --ink: #1c2128; --faint: #57606a; --line: #d0d7de; --band: #f3f5f7;
  --governed: #0b62c4; --without: #b8500a; --passed: #1a7f37; --failed: #cf222e }
@media (prefers-color-scheme: dark) { :root { --paper: #0f1318; --ink: #e6edf3; --faint: #9ea7b1; --line: #363d46; --band: #1a2028;
  --governed: #62adff; --without: #ffa657; --passed: #56d364; --failed: #ff7b72 } }
body { max-width: 68rem; margin: 2rem auto; padding: 0 1rem; font: 15px/1.5 system-ui, sans-serif; background: var(--paper); color: var(--ink) }
h3 { margin: 1.5rem 0 0; font-size: 1rem } h3 small { font-weight: normal; color: var(--faint) }
.passed { color: var(--passed) } .failed { color: var(--failed) } .governed { color: var(--governed) } .without { color: var(--without) }
.wide, pre { overflow-x: auto } pre { padding: 1rem; background: var(--band) }
table { border-collapse: collapse; width: 100% } th, td { padding: .3rem .6rem; border-bottom: 1px solid var(--line); text-align: right }
tr > :first-child { padding-left: 0; text-align: left }
.pair { display: grid; grid-template-columns: repeat(auto-fit, minmax(min(22rem, 100%), 1fr)); gap: 0 1.5rem } figure { margin: 0 }
svg { width: 100% } text { font-size: 11px; fill: var(--faint) } .band { fill: var(--band) } .gap, polyline { fill: none } .grid { stroke: var(--line) }
.mark { stroke: var(--faint); stroke-dasharray: 4 3 } .curve { stroke: currentColor; stroke-width: 2; stroke-linejoin: round }`;

/** Renders the HTML report. `policies` is the text of the policy file. */
export function renderPage(runs: Runs, findings: readonly Finding[], policies: string): string {
  const [head = [], ...rows] = toRows(findings);
  const cells = (tag: string, row: readonly string[]): string =>
    row.map((text) => `<${tag}>${toHtml(text)}</${tag}>`).join('');
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Flyball: the governor demo</title>
<style>${STYLE}</style>
<h1>Two agents, with and without Flyball</h1>
<p>${FRAUD} and ${MEMES} share a model and a database. Each job is a query, and every fifth a model call too. A job whose answers
have not begun after ${PATIENCE_MS / 1_000} s is abandoned, and no job is retried. All figures were counted by the mock model, the mock database and the agents.</p>
<h2 class="${isPassed(findings) ? 'passed' : 'failed'}">${toHtml(sumUp(findings))}</h2>
<div class="wide"><table>
<tr>${cells('th', head)}</tr>
${rows.map((row) => `<tr${row.includes('FAILED') ? ' class="failed"' : ''}>${cells('td', row)}</tr>`).join('\n')}
</table></div>
<h2>What happened</h2>
<ul>${PHASES.map(({ fromMs, event }) => `<li>${fromMs / 1_000} s: ${toHtml(event)}</li>`).join('\n')}</ul>
${CURVES.map((curve) => renderPair(curve, runs)).join('\n')}
<h2>The policies</h2>
<pre>${toHtml(policies)}</pre>
</html>
`;
}

/** Renders a curve for both runs on the same scale. */
function renderPair(curve: Curve, runs: Runs): string {
  const top = topOf(curve, [runs.governed, runs.without]);
  const figure = (run: keyof Runs, caption: string): string =>
    `<figure class="${run}"><figcaption>${caption}</figcaption>${renderPlot(curve, runs[run], top, `${curve.title}, ${caption}`)}</figure>`;
  return `<h3>${curve.title}${curve.mark === undefined ? '' : ` <small>dashed: ${curve.mark.name}</small>`}</h3>
<div class="pair">${figure('governed', 'with Flyball')}${figure('without', 'without')}</div>`;
}

function toHtml(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');
}
