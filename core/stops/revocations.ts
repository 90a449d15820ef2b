// Finds the stops that revoke tokens. Other stops deny only calls, but a revoked token cannot authenticate at all.

import { type Stop, TARGET_PARTS } from '../policy/stop-rule.ts';
import { isInScope } from '../policy/tenant-scope.ts';
import { matchesGlob } from '../policy/value/glob.ts';

/** Whether the token with this `jti` claim is revoked at this time. */
export type Revocations = (id: string, wallMs: number) => boolean;

/** A stop revokes tokens if its target has only the key `claim:jti`, and optionally a namespace. */
export function toRevocations(stops: readonly Stop[], tenant: string): Revocations {
  const revoked = stops.flatMap((stop) => {
    const { target, untilMs } = stop;
    const [, glob] = /^claim:jti=([^,]+)$/.exec(target.key ?? '') ?? [];
    const isNarrower = TARGET_PARTS.some(
      (part) => part !== 'key' && part !== 'namespace' && target[part] !== undefined,
    );
    const applies = isInScope(stop, tenant) && matchesGlob(target.namespace ?? '*', tenant);
    return glob !== undefined && applies && !isNarrower ? { glob, untilMs } : [];
  });
  return (id, wallMs) => revoked.some(({ glob, untilMs }) => untilMs > wallMs && matchesGlob(glob, id));
}
