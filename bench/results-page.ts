// Generates bench/results.md from the output of the benchmarks.

import { readFileSync } from 'node:fs';

/** What one benchmark printed. */
export type BenchmarkResult = {
  readonly name: string;
  /** The machine and date of the run. */
  readonly machine: string;
  readonly lines: readonly string[];
};

const RATIO = /^ratio (\S+) (\S+)$/;

/** The comparisons at the top of the page, each with the names of its ratios. */
const COMPARISONS: readonly (readonly [title: string, names: RegExp])[] = [
  [
    "an agent's turn, against the fastest gateway that counts tokens",
    /^turn_[a-z]+_cpu_vs_fastest_counting$/,
  ],
  ['the same, with Flyball as a gateway', /^turn_[a-z]+_gateway_cpu_vs_fastest_counting$/],
  ["an agent's turn, against Envoy, which reads no body", /^turn_\w+_cpu_vs_envoy$/],
  ['a small call, against Envoy', /^cpu_per_call_vs_envoy$/],
  ['a small call, against a Node proxy that only forwards', /^cpu_per_call_vs_undici$/],
];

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
their output. [Performance](../docs/explanation/performance.md) has the summary for users.

## Comparisons

The bar is to stay ahead of every peer that counts tokens. A range covers the model APIs.

${renderComparisons(results)}
${results.map(renderResult).join('\n')}`;
}

function renderComparisons(results: readonly BenchmarkResult[]): string {
  const ratios = results.flatMap(({ lines }) => lines.map((line) => RATIO.exec(line) ?? []));
  const rows = COMPARISONS.map(([title, pattern]) => {
    const values = ratios.filter(([, name = '']) => pattern.test(name)).map(([, , value]) => Number(value));
    const range = new Set([Math.min(...values).toFixed(2), Math.max(...values).toFixed(2)]);
    return `| ${title} | ${values.length === 0 ? 'not measured' : [...range].join(' to ')} |\n`;
  });
  return `| Flyball's CPU for | ratio |\n|---|---|\n${rows.join('')}`;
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
