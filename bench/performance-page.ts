// docs/performance.md, made from what the benchmarks printed.

import { readFileSync } from 'node:fs';
import { isMet, TARGETS } from './targets.ts';

/** What one benchmark printed. */
export type BenchmarkResult = {
  readonly name: string;
  /** Where and when. */
  readonly machine: string;
  readonly lines: readonly string[];
};

const RATIO = /^ratio (\S+) (\S+)$/;

/** As `renderResult` writes it. */
const RESULT = /^`bench\/(\S+)\.ts` on (.+)\n\n```\n([^`]*)\n```$/gm;

/** What an earlier page has. */
export function readPerformancePage(page: string): readonly BenchmarkResult[] {
  return [...page.matchAll(RESULT)].map(([, name = '', machine = '', text = '']) => ({
    ...{ name, machine },
    lines: text.split('\n'),
  }));
}

/** The last section of a page, which belongs to `make proof`. */
export function readProof(page: string): string {
  return /\n## Proof\n.*/s.exec(page)?.[0] ?? '';
}

/** The page in Markdown, up to that section. */
export function renderPerformancePage(results: readonly BenchmarkResult[]): string {
  return `# Performance

Written by \`npx --no-install node bench/main.ts --write\` and \`... bench/main.ts control --write\`; \`make bench\` and
\`make bench-control\` print the same figures on your machine.

## How to read it

- Only ratios can be compared between machines and days. The peers run in the same minutes on the same core, in short
  slices that alternate; a ratio is the median of the ratios of each round.
- The system under test has core 0 for itself. The load and the upstream, a program on raw sockets, share core 1.
- U (\`undici\` in the tables) is the barest correct proxy in the same language: node:http in front, undici behind, nothing
  read, Node's own flags. It shows what the language costs, so what is above it is what flyball costs.
- nginx runs with \`limit_req\` and reads nothing of a body. \`direct\` is the upstream without anything in the way.
- flyball runs as \`flyball run\` starts it, with limits on requests, tokens and concurrency that every call passes,
  reads the request for its estimate and the answer for its usage, and writes its decision ledger to memory.
- CPU is that of the process tree over the calls of the slice, whoever is the bottleneck.
- A control plane is one replica on core 0 with an etcd beside the load. \`load\` is how busy the machine was: above 2, times and rates say
  little, and CPU more.

## Against the targets

What a row that says no means, and why it stays: [ADR 22](adr/0022-an-http-path-of-our-own.md), for gRPC
[ADR 11](adr/0011-grpc-server.md).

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
      return [`| ${name} | ${target.kind} ${target.value} | ${value} | ${verdict} |\n`];
    }),
  );
  return `| ratio | target | measured | met |\n|---|---|---|---|\n${rows.join('')}`;
}

function renderResult({ name, machine, lines }: BenchmarkResult): string {
  return `## ${questionOf(name)}

\`bench/${name}.ts\` on ${machine}

\`\`\`
${lines.join('\n')}
\`\`\`
`;
}

/** The first line of a benchmark is its question. */
function questionOf(name: string): string {
  const source = readFileSync(new URL(`./${name}.ts`, import.meta.url), 'utf8');
  return source.slice(0, source.indexOf('\n')).replace(/^\/\/ /, '');
}
