// `flyball revoke ID|TOKEN|--user NAME`: revokes a gateway's tokens.

import { CLEAN_ID } from '../../core/call/call.ts';
import { DAY_MS } from '../../core/common/time-units.ts';
import { type KeyRecord, parseKeyRecord } from '../../core/gateway/key-record.ts';
import { toClaimMs } from '../../core/gateway/own-token.ts';
import { toApproverName } from '../../lib/admin/admin.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { peekClaims } from '../../lib/wire/peek-claims.ts';
import { EXIT } from '../command/command.ts';
import { adminCommand } from '../command/target.ts';
import { userName } from '../command/user-name.ts';
import {
  CLUSTER_PLACE_FLAGS,
  gatewayNamespace,
  type KeyAdmin,
  type MachineKeys,
  machineKeys,
  PLACE_FLAGS,
  stateOf,
  storeRecords,
  toPlaceFlags,
} from './key-admin.ts';

const USER_FLAG = {
  user: {
    flag: '--user',
    parser: userName('NAME'),
    doc: 'Revoke all tokens that were issued to this user until now. Later tokens are valid.',
  },
} as const;

const DESCRIPTION =
  'Within a second, the gateway rejects the token and aborts its open calls. A revocation cannot be undone: issue a new token instead.\n' +
  'ID must be in the list of recorded tokens. To revoke any other token, pass the token itself. See docs/guides/api-key-with-a-cap.md.';

type Author = { readonly by: string; readonly atMs: number };

/** `subject` describes what the record revokes. */
type Revocation = { readonly subject: string; readonly record: KeyRecord };

export const revoke = adminCommand({
  name: 'revoke',
  summary: "revoke a gateway's token, or all tokens of a user",
  group: 'share',
  exitCodes: { 1: 'the token id or the user was not found' },
  flyball: {
    usage: [
      'revoke ID|TOKEN [--state DIR | --control URL]',
      'revoke --user NAME [--state DIR | --control URL]',
    ],
    description: DESCRIPTION,
    examples: [
      ['flyball revoke 0b9d6c1e-7f0a-4c55-9a3e-2f6d8e41c7b2', 'one token, by its id'],
      ['flyball revoke --user alice', 'all tokens of alice'],
    ],
    table: { ...USER_FLAG, ...PLACE_FLAGS },
  },
  kubectl: {
    usage: ['revoke ID|TOKEN [-n NAMESPACE]', 'revoke --user NAME [-n NAMESPACE]'],
    description: `${DESCRIPTION}\nRequires the admin role in the namespace.`,
    examples: [['kubectl flyball revoke --user alice -n agents', 'all tokens of alice']],
    table: { ...USER_FLAG, ...CLUSTER_PLACE_FLAGS },
  },
  // The arguments are counted here, because the usual error would print an extra token.
  run: async ({ settings, words, terminal, program, fail }, at) => {
    const { user } = settings;
    const [word = ''] = words;
    if (words.length !== (user === undefined ? 1 : 0))
      throw new Problem(
        'INVALID',
        `specify one ID, one TOKEN, or --user NAME. To list the ids: ${program} tokens`,
      );
    const namespace = await gatewayNamespace(settings.namespace, at);
    const state = stateOf(settings);
    const by = toApproverName(await at.user());
    const run = async (admin: KeyAdmin | MachineKeys): Promise<number> => {
      const author = { by, atMs: Date.now() };
      const list = `${program} tokens${toPlaceFlags(at, namespace, state)}`;
      const revocation =
        user === undefined ? await ofToken(admin, namespace, word, author) : ofUser(user, author);
      if (revocation === undefined)
        return fail(
          `token id not found: check it with ${list}, or pass the token itself, or --user NAME`,
          EXIT.problems,
        );
      // Store it even for an unknown user, who may have an unused token that was signed elsewhere.
      await storeRecords(admin, { namespace, records: [revocation.record] }, terminal);
      if (user !== undefined && !(await isKnownUser(admin, namespace, user)))
        return fail(
          `user "${user}" not found: check the name with ${list}. The revocation was stored anyway, in case this user has a token that has not been used yet`,
          EXIT.problems,
        );
      const reach =
        'folders' in admin
          ? `the gateways whose state is in ${admin.folders.join(' or ')}`
          : `the gateway of the namespace ${namespace}`;
      terminal.out(`revoked ${revocation.subject}\nThis applies to ${reach}.\n`);
      return EXIT.ok;
    };
    return at.withAdmin(() => machineKeys(terminal, state, 'all'), run, namespace);
  },
});

/** The tokens of an identity provider have no records, so their users appear only in the usage history. */
async function isKnownUser(admin: KeyAdmin, namespace: string, user: string): Promise<boolean> {
  const records = await admin.keyRecords({ namespace });
  if (records.some((each) => each.kind === 'token' && each.user === user)) return true;
  const span = { fromMs: 0, toMs: Date.now() + DAY_MS };
  const rows = await admin
    .usage({ ...span, by: ['user'], where: { namespace: [namespace] } })
    .catch(() => []);
  return rows.some((row) => row.user === user);
}

function ofUser(user: string, author: Author): Revocation {
  return {
    subject: `all tokens that were issued to ${user} until now`,
    record: { kind: 'userRevocation', user, ...author },
  };
}

/** Undefined if `word` is an id that has no record. Throws a Problem (INVALID) if it is an unusable token. */
async function ofToken(
  admin: KeyAdmin,
  namespace: string,
  word: string,
  author: Author,
): Promise<Revocation | undefined> {
  const claims = word.startsWith('eyJ') ? peekClaims(word) : undefined;
  const id = claims === undefined ? word : claims.jti;
  const [known] =
    typeof id === 'string' && CLEAN_ID.test(id) ? await admin.keyRecords({ namespace, id }) : [];
  if (known?.kind === 'token')
    return {
      subject: `the token ${known.id} of ${known.user}`,
      record: { kind: 'revocation', id: known.id, ...author, expiresMs: known.expiresMs },
    };
  if (claims === undefined) return undefined;
  const revocation = parseKeyRecord({ kind: 'revocation', id, ...author, expiresMs: toClaimMs(claims.exp) });
  if (revocation === undefined)
    throw new Problem(
      'INVALID',
      'the token is truncated, or lacks the claim jti or exp: copy it again, or revoke its user with --user NAME',
    );
  return { subject: `the token ${id}`, record: revocation };
}
