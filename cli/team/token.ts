// `flyball token USER --key FILE`: signs a user token, for a team that has no identity provider.

import { type KeyObject, randomUUID } from 'node:crypto';
import { CLEAN_ID } from '../../core/call/call.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { count, string } from '../../lib/runtime/setting-parsers.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import { toPrivateKey } from '../../sidecar/front-ends/team/pem-files.ts';
import { type Command, EXIT } from '../command/command.ts';

const TABLE = {
  key: {
    flag: '--key',
    parser: string('FILE'),
    doc: "The private key in PEM format: Ed25519, ECDSA or RSA. Pass its public key to the server's --user-keys.",
  },
  days: { flag: '--days', parser: count(1, 3_650), default: '90', doc: 'How long the token is valid.' },
} as const;

const ALGORITHMS: Readonly<Record<string, string>> = {
  ed25519: 'EdDSA',
  rsa: 'RS256',
  prime256v1: 'ES256',
  secp384r1: 'ES384',
  secp521r1: 'ES512',
};

/** The `token` command, which prints one signed token. */
export const token: Command<typeof TABLE> = {
  name: 'token',
  summary: 'sign a token for a member of a team server',
  group: 'govern',
  usage: ['token USER --key FILE [--days N]'],
  description:
    'Prints a JSON Web Token for USER, for use with flyball run --join https://HOST --token FILE. The token id is printed to standard\n' +
    "error: to revoke the token, add the id as a line in the server's --revoked file. See docs/guides/team-server.md#give-tokens.",
  examples: [['flyball token alice --key signing.key > alice.token', 'valid for 90 days']],
  table: TABLE,
  run: async ({ settings: { key, days }, words, terminal, fail }) => {
    const [user = ''] = words;
    if (words.length !== 1 || !CLEAN_ID.test(user) || key === undefined)
      return fail(
        'specify one USER and --key FILE. For example: flyball token alice --key signing.key',
        EXIT.usage,
      );
    const claims = { sub: user, jti: randomUUID(), exp: Math.floor(Date.now() / 1_000) + days * 86_400 };
    try {
      const [signingKey, alg] = await readKey(key);
      const { SignJWT } = await import('jose');
      terminal.out(`${await new SignJWT(claims).setProtectedHeader({ alg }).sign(signingKey)}\n`);
    } catch (error) {
      return fail(toProblem(error).message, EXIT.failed);
    }
    const until = new Date(claims.exp * 1_000).toISOString().slice(0, 10);
    terminal.err(
      `flyball token: the token for ${user} has the id ${claims.jti} and is valid until ${until}\n`,
    );
    return EXIT.ok;
  },
};

async function readKey(file: string): Promise<[KeyObject, algorithm: string]> {
  const text = await readTextFile(file).catch((error: NodeJS.ErrnoException) => {
    throw new Problem(
      'INVALID',
      `failed to read ${file} (${error.code}): specify the private key file`,
      error,
    );
  });
  const key = toPrivateKey(text, file);
  const { namedCurve, modulusLength = 2_048 } = key.asymmetricKeyDetails ?? {};
  const algorithm = ALGORITHMS[namedCurve ?? key.asymmetricKeyType ?? ''];
  if (algorithm !== undefined && modulusLength >= 2_048) return [key, algorithm];
  throw new Problem(
    'INVALID',
    `${file} is not a valid signing key: generate one with openssl genpkey -algorithm ed25519`,
  );
}
