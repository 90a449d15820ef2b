// Finds the sidecars that all replicas report as missing, and builds the command that frees their allowances.

import { quoteForShell } from '../../core/common/shell-quote.ts';
import type { ControlView } from '../../operator/control-view.ts';

/** A sidecar that was last seen this long ago may be dead. */
export const LONG_MS = 60_000;

/**
 * Finds the sidecars that every replica has reported as missing for at least LONG_MS. The result maps NAMESPACE/NAME to
 * the time since any replica last saw the sidecar.
 */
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

/**
 * The command that frees the allowances of a sidecar. The name is quoted for a shell, because sidecars choose their own
 * names.
 */
export function forgetCommand(sidecar: string, origin: string): string {
  const word = /^[\w./:@-]+$/.test(sidecar) ? sidecar : quoteForShell(sidecar);
  return `flyball forget ${word} --control ${origin}`;
}
