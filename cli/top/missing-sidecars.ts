// Sidecars that went without a word, as several replicas report them, and how to free what they hold.

import type { ControlView } from '../../operator/control-view.ts';

/** Whoever was last seen so long ago may be dead. */
export const LONG_MS = 60_000;

/** By NAMESPACE/NAME, those that all of these replicas have missed for LONG_MS or more, with the time since any has seen them. */
export function longMissing(views: readonly Pick<ControlView, 'missing'>[]): ReadonlyMap<string, number> {
  const byReplica = views.map(({ missing }) => {
    const long = missing.filter(({ missingMs }) => missingMs >= LONG_MS);
    return new Map(long.map(({ namespace, name, missingMs }) => [`${namespace}/${name}`, missingMs]));
  });
  const names = [...(byReplica[0]?.keys() ?? [])];
  const seen = names.map(
    (name) => [name, Math.min(...byReplica.map((each) => each.get(name) ?? 0))] as const,
  );
  return new Map(seen.filter(([, missingMs]) => missingMs > 0));
}

/** The command that frees what a sidecar holds, safe to copy into a shell: sidecars choose their names. */
export function forgetCommand(sidecar: string, origin: string): string {
  const word = /^[\w./:@-]+$/.test(sidecar) ? sidecar : `'${sidecar.replaceAll("'", `'\\''`)}'`;
  return `flyball forget ${word} --control ${origin}`;
}
