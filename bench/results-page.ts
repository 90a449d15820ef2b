// Generates bench/results.md from the output of the benchmarks.

import { readFileSync } from 'node:fs';
import { isMet, TARGETS } from './targets.ts';

/** What one benchmark printed. */
export type BenchmarkResult = {
  readonly name: string;
  /** The machine and date of the run. */
  readonly machine: string;
  readonly lines: readonly string[];
};

const RATIO = /^ratio (\S+) (\S+)$/;

/** Matches the output of `renderResult`. */
const RESULT = /^`bench\/(\S+)\.ts` on (.+)\n\n```\n([^`]*)\n```$/gm;

/** Parses the results from an existing page. */
export function readResultsPage(page: string): readonly BenchmarkResult[] {
  return [...page.matchAll(RESULT)].map(([, name = '', machine = '', text = '']) => ({
    name,
    machine,
    lines: text.split('\n'),
  }));
}

/** Returns the "Proof" section at the end of the page, which `make proof` writes. */
export function readProof(page: string): string {
  return /\n## Proof\n.*/s.exec(page)?.[0] ?? '';
}

/** Renders the page as Markdown, without the "Proof" section. */
export function renderResultsPage(results: readonly BenchmarkResult[]): string {
  return `# Benchmark results

\`make bench\` and \`make proof WRITE=1\` write this file. The [README](README.md) says how to run them, and how to read
their output. [Performance](../docs/project/performance.md) has the summary for users.

## Against the targets

${renderTargets(results)}
${results.map(renderResult).join('\n')}`;
}

function renderTargets(results: readonly BenchmarkResult[]): string {
  const rows = results.flatMap(({ lines }) =>
    lines.flatMap((line) => {
      const [, name = '', value = ''] = RATIO.exec(line) ?? [];
      const target = TARGETS[name];
      if (target === undefined) return [];
      const verdict = isMet(target, Number(value)) ? 'yes' : '**no**';
      const range = lines.find((other) => other.startsWith(`range ${name} `))?.slice(`range ${name} `.length);
      return [`| ${name} | ${target.kind} ${target.value} | ${value} | ${range ?? '-'} | ${verdict} |\n`];
    }),
  );
  return `| ratio | target | measured | range | met |\n|---|---|---|---|---|\n${rows.join('')}`;
}

function renderResult({ name, machine, lines }: BenchmarkResult): string {
  return `## ${questionOf(name)}

\`bench/${name}.ts\` on ${machine}

\`\`\`
${lines.join('\n')}
\`\`\`
`;
}

/** Returns the heading for a benchmark: the question on the first line of its source file. */
function questionOf(name: string): string {
  const source = readFileSync(new URL(`./${name}.ts`, import.meta.url), 'utf8');
  return source.slice(0, source.indexOf('\n')).replace(/^\/\/ /, '');
}
