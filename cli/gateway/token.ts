// `flyball token USER --key FILE`: signs a user token, for a team that has no identity provider.

import { CLEAN_ID } from '../../core/call/call.ts';
import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import { string } from '../../lib/runtime/setting-parsers.ts';
import { readTextFile } from '../../lib/runtime/text-file.ts';
import { type Command, EXIT } from '../command/command.ts';
import { toTarget } from '../command/target.ts';
import { gatewayNamespace, PLACE_FLAGS } from './key-admin.ts';
import { recordToken } from './record-token.ts';
import { signToken } from './sign-token.ts';
import { TOKEN_FLAGS } from './token-flags.ts';

const TABLE = {
  key: {
    flag: '--key',
    parser: string('FILE'),
    doc: "The private key in PEM format: Ed25519, ECDSA or RSA. Pass its public key to the gateway's --token-keys.",
  },
  ...TOKEN_FLAGS,
  ...PLACE_FLAGS,
} as const;

/** The `token` command, which prints one signed token. */
export const token: Command<typeof TABLE> = {
  name: 'token',
  summary: 'sign a token for a caller of a gateway',
  group: 'share',
  usage: [
    'token USER --key FILE [--budget DOLLARS] [--claim NAME=VALUE] [--agent NAME] [--days N] [--state DIR | --control URL]',
  ],
  description:
    'Prints a JSON Web Token for USER. Use it as the API key at a gateway, or with flyball run --join https://HOST --token FILE.\n' +
    'Its id, and the command that revokes it, are printed to standard error. See docs/guides/api-key-with-a-cap.md.',
  examples: [
    ['flyball token alice --key signing.key > alice.token', 'valid for 90 days'],
    ['flyball token carol --budget 20 --claim tier=free --key signing.key', 'carol may spend $20 in total'],
    ['flyball token billing --agent invoices --key signing.key', 'valid only for the agent invoices'],
  ],
  table: TABLE,
  run: async ({ settings, words, terminal, program, fail }) => {
    const { key } = settings;
    const [user = ''] = words;
    if (words.length !== 1 || !CLEAN_ID.test(user) || key === undefined)
      return fail(
        'specify one USER and --key FILE. For example: flyball token alice --key signing.key',
        EXIT.usage,
      );
    try {
      const at = toTarget(settings.control, terminal);
      const namespace = await gatewayNamespace(settings.namespace, at);
      const signed = await signToken({ ...settings, user }, await readKey(key), key);
      const lines = await recordToken(
        signed,
        at,
        { namespace, state: settings.state },
        { terminal, program },
      );
      const until = new Date(signed.expiresMs).toISOString().slice(0, 10);
      terminal.out(`${signed.token}\n`);
      terminal.err(
        `flyball token: the token for ${user} has the id ${signed.id} and is valid until ${until}\n${lines.join('\n')}\n`,
      );
      return EXIT.ok;
    } catch (error) {
      return fail(toProblem(error).message, EXIT.failed);
    }
  },
};

function readKey(file: string): Promise<string> {
  return readTextFile(file).catch((error: NodeJS.ErrnoException) => {
    throw new Problem(
      'INVALID',
      `failed to read ${file} (${error.code}): specify the private key file`,
      error,
    );
  });
}
