// Inputs that differ from those of the benchmark `turn`, to which the sidecar has been tuned.

/** Generates `count` values from their indexes. */
export function generate<Value>(count: number, create: (at: number) => Value): Value[] {
  return Array.from({ length: count }, (_, at) => create(at));
}

/** Returns a number from 0 to 1 that looks random, but is the same in every run. */
export function scatter(at: number): number {
  return Math.abs(Math.sin(at + 1) * 10_000) % 1;
}

const LINES: readonly ((name: string, number: number) => string)[] = [
  (name, number) => `\u001b[32m✓\u001b[0m test/${name}/case-${number}.spec.js (${number % 97} ms)`,
  (name, number) => `    at Object.<anonymous> (C:\\work\\${name}\\index.js:${number % 900}:17)`,
  (name, number) =>
    JSON.stringify({ level: 'warn', job: name, attempt: number, url: `https://ci.example.com/${number}` }),
  (name, number) =>
    `Der Auftrag ${number} für ${name} wurde übersprungen, weil sein Ergebnis schon vorliegt.`,
  (name, number) => `| ${name} | ${number} | ${(number / 7).toFixed(3)} | 完了 |`,
];

/** Generates about `bytes` of a build log, with colours, stack traces, JSON and prose. Each `name` produces another log. */
export function buildLog(name: string, bytes: number): string {
  let log = '';
  for (let at = 0; log.length < bytes; at++) {
    const number = Math.floor(scatter(at) * 100_000);
    log += `${LINES[number % LINES.length]?.(name, number)}\n`;
  }
  return log;
}
