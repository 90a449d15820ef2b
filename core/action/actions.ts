// The predefined actions of `restrictedActions`, and the tool names and shell commands by which each is recognized.
// They are implemented in code, because a `when` expression searches only short strings and cannot tell `rm a` from
// `echo "rm a"`.

export const ACTIONS = ['DeleteFiles', 'SendMail', 'MakePayments', 'ForcePush'] as const;
export type RestrictedAction = (typeof ACTIONS)[number];

type ActionSet = {
  /** The phrase that follows "does not allow" in a denial. */
  readonly what: string;
  /** Tools that perform the action with any arguments, in lower case with underscores. */
  readonly tools: readonly string[];
  /** Programs that perform the action with any arguments. */
  readonly programs: readonly string[];
  /** Other recognized commands, listed in the reference documentation. */
  readonly more: string;
  /**
   * Returns true if running `program` with these arguments performs the action. Used for programs that are not listed
   * in `programs`.
   */
  isDoneBy(program: string, args: readonly string[]): boolean;
};

export const ACTION_SETS: Readonly<Record<RestrictedAction, ActionSet>> = {
  DeleteFiles: {
    what: 'deleting files',
    tools: [
      ...pairs(['delete', 'remove'], ['file', 'files', 'directory', 'dir', 'folder']),
      ...['file_delete', 'rmdir'],
    ],
    programs: ['rm', 'rmdir', 'unlink', 'shred', 'rimraf', 'trash', 'trash-put', 'remove-item', 'del', 'rd'],
    more: '`find -delete`, `git rm`, `git clean`, `rsync --delete`, `tar --remove-files`, `gio trash`, a patch that deletes a file',
    isDoneBy: deletesFiles,
  },
  SendMail: {
    what: 'sending mail',
    tools: [
      ...pairs(['send', 'forward'], ['email', 'emails', 'mail']),
      ...['send_gmail_message', 'gmail_send', 'gmail_send_message', 'gmail_send_draft', 'reply_to_email'],
    ],
    programs: ['sendmail', 'mail', 'mailx', 'mutt', 'neomutt', 'msmtp', 'ssmtp', 'swaks', 'send-mailmessage'],
    more: '`git send-email`, `curl smtp://`, `aws ses send-*`',
    isDoneBy: sendsMail,
  },
  MakePayments: {
    what: 'payments',
    tools: [
      ...pairs(['create', 'make', 'send', 'process', 'capture'], ['payment']),
      ...pairs(['create'], ['charge', 'refund', 'payout']),
      ...pairs(['send', 'transfer'], ['money', 'funds']),
      ...['create_payment_intent', 'charge_card', 'pay_invoice', 'pay_order'],
    ],
    programs: [],
    more: '`stripe` and `curl` commands that write Stripe charges, payment intents, payouts, refunds or transfers',
    isDoneBy: pays,
  },
  ForcePush: {
    what: 'force-pushes',
    tools: ['force_push'],
    programs: [],
    more: '`git push` with `-f`, `--force`, `--force-with-lease`, `--mirror` or `+REF`; the tool `git_push` with `force`',
    isDoneBy: (program, args) =>
      isGit('push', program, args, (rest) => !isDryRun(rest) && rest.some(isForcing)),
  },
};

/**
 * True if the tool's name ends with a phrase that identifies this action. For example, `gmail.sendEmail` matches
 * `send_email`, but `undelete_file` does not match `delete_file`.
 */
export function isNameOf(action: RestrictedAction, name: string): boolean {
  return ENDINGS.get(action)?.test(`_${toSnakeCase(name)}`) === true;
}

/** Converts a name to snake case. */
export function toSnakeCase(name: string): string {
  return name.replaceAll(/[-._]+|(?<=[a-z])(?=[A-Z])/g, '_').toLowerCase();
}

// Underscores are optional because URL paths are lowercased, which turns `sendEmail` into `sendemail`.
const ENDINGS: ReadonlyMap<RestrictedAction, RegExp> = new Map(
  ACTIONS.map((action) => [
    action,
    new RegExp(`_(${ACTION_SETS[action].tools.join('|').replaceAll('_', '_?')})$`),
  ]),
);

function pairs(verbs: readonly string[], nouns: readonly string[]): string[] {
  return verbs.flatMap((verb) => nouns.map((noun) => `${verb}_${noun}`));
}

function deletesFiles(program: string, args: readonly string[]): boolean {
  if (program === 'find') return args.includes('-delete');
  if (program === 'tar') return args.includes('--remove-files');
  if (program === 'gio') return args[0] === 'trash' || args[0] === 'remove';
  // In these programs, `rm` and `unlink` remove packages, not files.
  if (program === 'pnpm' || program === 'yarn') return args[0] === 'rimraf';
  if (program === 'rsync')
    return !isDryRun(args) && args.some((arg) => /^--(del$|delete|remove-source-files)/.test(arg));
  return (
    isGit('rm', program, args, (rest) => !isDryRun(rest) && !rest.includes('--cached')) ||
    isGit('clean', program, args, (rest) => !isDryRun(rest))
  );
}

function sendsMail(program: string, args: readonly string[]): boolean {
  if (program === 'curl') return args.some((arg) => /^smtps?:\/\//i.test(arg));
  if (program === 'aws')
    return args.some((arg, at) => /^ses(v2)?$/.test(arg) && args[at + 1]?.startsWith('send-'));
  return isGit('send-email', program, args, (rest) => !rest.includes('--dry-run'));
}

const MONEY = /(^|\/v1\/)(charges|payment_intents|payouts|refunds|transfers)\b/;

function pays(program: string, args: readonly string[]): boolean {
  const has = (pattern: RegExp): boolean => args.some((arg) => pattern.test(arg));
  if (program === 'stripe') return has(MONEY) && has(/^(create|confirm|capture|post)$/);
  if (program !== 'curl' || has(/^(-[sSL]*G|--get|(-X)?GET)$/)) return false;
  return has(/api\.stripe\.com\//) && has(MONEY) && has(/^(-[sSL]*d|--data|--json|(-X)?POST$)/);
}

/** Global git options that take the next word as their value. */
const GIT_OPTIONS = ['-C', '-c', '--git-dir', '--work-tree', '--namespace', '--config-env'];

/**
 * True if the command runs this git subcommand and the predicate `holds` returns true for the subcommand's arguments.
 */
function isGit(
  subcommand: string,
  program: string,
  args: readonly string[],
  holds: (rest: readonly string[]) => boolean,
): boolean {
  if (program !== 'git') return false;
  const at = args.findIndex((arg, i) => !arg.startsWith('-') && !GIT_OPTIONS.includes(args[i - 1] ?? ''));
  return args[at] === subcommand && holds(args.slice(at + 1));
}

function isForcing(arg: string): boolean {
  return /^(\+|--force$|--force-w|--mirror$)/.test(arg) || hasLetter(arg, 'f');
}

function isDryRun(args: readonly string[]): boolean {
  return args.some((arg) => arg === '--dry-run' || hasLetter(arg, 'n'));
}

/**
 * True if `arg` is a group of short options, such as `-fdx`, that contains the letter. Characters after `-e` or `-o`
 * are that option's value and are ignored.
 */
function hasLetter(arg: string, letter: string): boolean {
  return /^-[^-eo\s]*/.exec(arg)?.[0].includes(letter) === true;
}
