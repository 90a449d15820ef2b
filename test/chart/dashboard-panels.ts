// The chart's Grafana dashboard.

import { readFileSync } from 'node:fs';

type Dashboard = {
  readonly templating: { readonly list: readonly { readonly name: string; readonly query: string }[] };
  readonly panels: readonly {
    readonly title: string;
    readonly targets: readonly { readonly expr: string; readonly legendFormat: string }[];
  }[];
};

/** One series in the result of a query. */
export type Sample = {
  readonly metric: Readonly<Record<string, string>>;
  readonly value: readonly [number, string];
};

export const DASHBOARD: Dashboard = JSON.parse(
  readFileSync(new URL('../../helm/flyball/dashboard.json', import.meta.url), 'utf8'),
);

/** Replaces Grafana's variables in a panel's query. */
export function toQuery(expr: string, namespace: string, rangeS: number): string {
  return expr
    .replaceAll('$namespace', namespace)
    .replaceAll('$__interval_ms', String(1_000 * rangeS))
    .replace(/\$__(rate_interval|interval|range)/g, `${rangeS}s`);
}
