// Records a new token, and describes what its issuer can do next.

import { toUsd } from '../../core/call/usd.ts';
import { CAP_LIMIT, CAP_POLICY } from '../../core/common/cap-names.ts';
import { type CapRecord, type KeyRecord, nameOf, supersedes } from '../../core/gateway/key-record.ts';
import { toCapRecord, toTokenRecord } from '../../core/gateway/own-token.ts';
import { quoted } from '../../core/stops/target-words.ts';
import { toApproverName } from '../../lib/admin/admin.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { Invocation } from '../command/command.ts';
import type { Target } from '../command/target.ts';
import { machineKeys, storeRecords, toPlaceFlags } from './key-admin.ts';
import type { SignedToken } from './sign-token.ts';

/**
 * Stores the records of a token, and returns lines for its issuer. If that fails, the token is still valid, and the
 * gateway records it when it is first used.
 *
 * @throws Problem if the gateway's store exists, but has not stored the token's cap.
 */
export async function recordToken(
  { id, claims }: SignedToken,
  at: Target,
  { namespace, state }: { readonly namespace: string; readonly state?: string | undefined },
  { terminal, program }: Pick<Invocation<never>, 'terminal' | 'program'>,
): Promise<string[]> {
  const cap = toCapRecord(claims);
  const place = toPlaceFlags(at, namespace, state);
  let isCapStored = false;
  const store = async (): Promise<number> => {
    const records = [toTokenRecord(claims, toApproverName(await at.user())) ?? [], cap ?? []].flat();
    return at.withAdmin(
      () => machineKeys(terminal, state, 'one'),
      async (admin) => {
        if (cap !== undefined) checkIsNewest(cap, await admin.keyRecords({ namespace }));
        await storeRecords(admin, { namespace, records }, terminal).catch(async (error: unknown) => {
          // Too many tokens must not keep a cap from being lowered or removed.
          if (cap === undefined || toProblem(error).code !== 'EXHAUSTED') throw error;
          await storeRecords(admin, { namespace, records: [cap] }, terminal);
          isCapStored = true;
          throw error;
        });
        return 0;
      },
      namespace,
    );
  };
  const problem = await store().then(() => undefined, toProblem);
  const isCapMissing = cap !== undefined && !isCapStored;
  if (problem !== undefined && isCapMissing && !(at.kind === 'machine' && problem.code === 'NOT_FOUND'))
    throw new Problem(
      'UNAVAILABLE',
      `failed to record the cap, so no token was issued: ${problem.message}`,
      problem,
    );
  const limit =
    at.kind === 'control' && namespace !== 'default' ? `${namespace}/${CAP_POLICY}/${CAP_LIMIT}` : CAP_LIMIT;
  const budgetPlace = at.kind === 'control' ? toPlaceFlags(at, 'default', state) : place;
  const capLines =
    cap?.micros === undefined
      ? []
      : [
          `${cap.user} may spend $${toUsd(cap.micros)} in total. To add $10: ${program} budget add ${limit} 10 --user ${quoted(cap.user)}${budgetPlace}`,
        ];
  if (problem === undefined) return [...capLines, `To revoke it: ${program} revoke ${id}${place}`];
  return [
    ...capLines,
    `warning: ${isCapStored ? 'only the cap was recorded' : 'no record was written'}, because ${problem.message}`,
    `The gateway records the token${isCapMissing ? ' and its cap' : ''} when it is first used. To revoke it before that, pass the token itself to ${program} revoke`,
  ];
}

/** Caps are ordered by the clocks of their issuers, so one from a clock that is behind would have no effect. */
function checkIsNewest(cap: CapRecord, records: readonly KeyRecord[]): void {
  const known = records.find((record) => nameOf(record) === nameOf(cap));
  if (known?.kind === 'cap' && !supersedes(cap, known))
    throw new Problem(
      'CONFLICT',
      `the current cap of ${cap.user} was set at ${new Date(known.atMs).toISOString()}, which is in the future; check this machine's clock`,
    );
}
