// Reads the subcommand of any program, such as `cluster delete` in `tool --region eu cluster delete prod`.

import { PACKAGE_MANAGERS, PLAIN_PROGRAMS, SHELLS } from './program-kinds.ts';
import { wordsIn } from './tool-words.ts';

/** Later operands are the names of things, not commands. */
const MAX_OPERANDS = 5;

/** Verbs that change nothing remote. Their operands are names, so `kubectl get deploy` deploys nothing. */
const HARMLESS_VERBS = new Set(
  wordsIn(`bench build can cat check checks checkout compile completion describe diff doctor explain find fmt format g
    generate get grep help history info init inspect lint list log logs ls new output plan preview pull query read search
    show status template test top tree validate version view wait watch why`),
);

/** Verbs whose next word is the kind of thing that they act on, or its name. Further words are names. */
const OBJECT_VERBS = new Set(wordsIn('add create edit install update'));
/** These are also followed by such a word, but a command to run may come after it. */
const NAMING_VERBS = new Set(
  wordsIn(
    'activate attach clone connect deactivate disable enable open restart select start stop switch up use venv',
  ),
);
/** The verbs of a package manager that only names of packages follow. */
const PACKAGE_VERBS = new Set(
  wordsIn(
    'add create download i install link reinstall remove require rm un uninstall unlink update upgrade',
  ),
);
/** Programs whose operands are the names of environments or hosts. */
const NAMING_PROGRAMS = new Set(wordsIn('dig host mkvirtualenv nslookup ping virtualenv workon'));

/** Options whose value is a name in most programs. */
const NAME_OPTION =
  /^--(?:app|branch|cluster|context|env|environment|filter|name|namespace|package|prefix|profile|project|session|workspace)$/;

/** Options that take no value in most programs. */
const FLAG =
  /^-(?:[ABUgqrvy]|-(?:non?-.*|yes|force|quiet|silent|verbose|debug|offline|global|recursive|batch-mode)?)$/;

const COMMAND_WORD = /^[a-z][\w:-]{0,63}$/i;
/** Matches a program and an operand after which comes the name of an image, a container or a workspace. */
const BEFORE_NAME = /^(?:(?:docker|docker-compose|podman|kubectl) (?:run|exec)|yarn workspace)$/;
/** Only names follow these. */
const CONTAINER_VERB =
  /^(?:docker|docker-compose|podman|kubectl) (?:attach|kill|port-forward|restart|start|stop|tag)$/;
/** Its operands are the names of tests. */
const TEST_RUNNER = /tests?(?:\.\w{1,4})?$/;
/** Each of its operands is a task. */
const TASK_RUNNER = /^(?:make|mvnw?|gradlew?|just|task|rake|sbt|turbo)$/;
const ALSO_NOUN = /^(?:build|checks|history|logs?|output|plan|preview|query|template|version)$/;
const NOUN_BEFORE_VERB = /^(?:clone|connect|edit|install|start|switch|update)$/;
const ACTS_ON_NOUN = /^(?:delete|deploy|destroy|promote|prune|publish|purge|remove|rm|submit|upload)$/;
const INTERPRETER = /^(?:python[\d.]*|node|tsx|ts-node|ruby|perl)$/;
const SCRIPT = /(?:^|\/)([a-z][\w-]{0,63})(?:\.(?:sh|py|[cm]?[jt]s|rb|pl|ps1))?$/i;
/** The verbs that count at the start of a program's or script's name. Others are often harmless, like `reset`. */
const SCRIPT_VERBS = new Set(wordsIn('deploy publish release delete destroy teardown'));

/** Whether the argument at this position may be the value of the option before it. */
export function mayBeOptionValue(args: readonly string[], at: number): boolean {
  const option = args[at - 1] ?? '';
  return option.startsWith('-') && !option.includes('=') && !FLAG.test(option);
}

/** Whether the words after this argument are names or text, as after `get` or `create`. */
export function precedesNames(arg: string): boolean {
  return HARMLESS_VERBS.has(arg) || OBJECT_VERBS.has(arg);
}

/** Whether this word of a subcommand is a verb that changes nothing remote. */
export function isHarmlessVerb(word: string | undefined): boolean {
  return word !== undefined && HARMLESS_VERBS.has(word);
}

/** The words of a subcommand, in lower case. `db:reset` and `purge-queue` are two words each. */
export type Subcommand = {
  /** The words that may be verbs. They end at a harmless verb, or at one that an object follows. */
  readonly subcommand: readonly string[];
  /** The words of that object, as in `create cluster`. It may be a name, so none of them is a verb. */
  readonly object: readonly string[];
};

/** Returns the subcommand, which is empty for a program without subcommands. */
export function subcommandOf(program: string, args: readonly string[]): Subcommand {
  if (PLAIN_PROGRAMS.has(program) || NAMING_PROGRAMS.has(program) || TEST_RUNNER.test(program))
    return { subcommand: [], object: [] };
  const words = verbsOfScript(program, args);
  const operands = operandsOf(program, args).filter(
    (operand, at, all) => !isBeforeCommand(program, operand, all[at + 1]),
  );
  for (const [at, operand] of operands.entries()) {
    const parts = isNameAt(program, operands, at) ? [] : wordsOfCommand(operand);
    words.push(...untilHarmlessVerb(parts));
    if (parts.some(isHarmlessVerb) || precedesOnlyNames(program, operand, at)) break;
    const next = operands[at + 1] ?? '';
    if (takesObject(program, operand, next)) return { subcommand: words, object: wordsOfCommand(next) };
  }
  return { subcommand: words, object: [] };
}

function untilHarmlessVerb(words: readonly string[]): readonly string[] {
  const end = words.findIndex(isHarmlessVerb);
  return end < 0 ? words : words.slice(0, end + 1);
}

function isNameAt(program: string, operands: readonly string[], at: number): boolean {
  return at === 0
    ? program === 'ssh' || program === 'screen'
    : BEFORE_NAME.test(`${program} ${operands[at - 1]}`);
}

function precedesOnlyNames(program: string, operand: string, at: number): boolean {
  if (PACKAGE_MANAGERS.has(program)) return at === 0 && PACKAGE_VERBS.has(operand);
  return CONTAINER_VERB.test(`${program} ${operand}`);
}

/** Whether `next` is the object of this operand. It is a command in `db:create db:reset`, and in `update delete`. */
function takesObject(program: string, operand: string, next: string): boolean {
  const word = wordsOfCommand(operand).at(-1) ?? '';
  if (!OBJECT_VERBS.has(word) && !NAMING_VERBS.has(word)) return false;
  if (TASK_RUNNER.test(program) || (operand.includes(':') && next.includes(':'))) return false;
  return !(NOUN_BEFORE_VERB.test(word) && ACTS_ON_NOUN.test(next));
}

/** Whether a harmless verb is only an earlier task, as in `make test deploy`, or a noun, as in `template delete`. */
function isBeforeCommand(program: string, operand: string, next: string | undefined): boolean {
  if (next === undefined || operand === 'help') return false;
  if (TASK_RUNNER.test(program)) return precedesNames(wordsOf(operand)[0] ?? '');
  return wordsOf(operand).some((word) => ALSO_NOUN.test(word)) && ACTS_ON_NOUN.test(next);
}

/** A word in the middle of a compound is a noun, as `build` is in `delete-build-files`. */
function wordsOfCommand(operand: string): string[] {
  if (!COMMAND_WORD.test(operand)) return [];
  return wordsOf(operand).filter(
    (word, at, all) => at === 0 || at === all.length - 1 || !ALSO_NOUN.test(word),
  );
}

function verbsOfScript(program: string, args: readonly string[]): string[] {
  const script = SHELLS.has(program) || INTERPRETER.test(program) ? args.find(isOperand) : program;
  const [verb = ''] = wordsOf(SCRIPT.exec(script ?? '')?.[1] ?? '');
  return SCRIPT_VERBS.has(verb) ? [verb] : [];
}

/** A word after an unknown option is its value, unless it may start a subcommand, as in `gsutil -m rm a`. */
function operandsOf(program: string, args: readonly string[]): string[] {
  const isValue = (arg: string, at: number): boolean =>
    mayBeOptionValue(args, at) &&
    (isNameAfter(program, args[at - 1] ?? '', arg) ||
      precedesNames(arg) ||
      !isOperand(args[at + 1] ?? '-') ||
      precedesNames(args[at + 1] ?? ''));
  return args.filter((arg, at) => isOperand(arg) && !isValue(arg, at)).slice(0, MAX_OPERANDS);
}

/**
 * After a short option, a compound such as `deploy-env` is a name far more often than a command. That does not
 * hold for the options that often take no value, or for tasks, whose names are compounds.
 */
function isNameAfter(program: string, option: string, arg: string): boolean {
  const mayName = /^-(?![dfijksx])[a-zA-Z]$/.test(option) && !TASK_RUNNER.test(program);
  return NAME_OPTION.test(option) || (mayName && /\w[-_]\w/.test(arg));
}

function isOperand(arg: string): boolean {
  return !arg.startsWith('-');
}

function wordsOf(operand: string): string[] {
  return operand.split(/[-_:]|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase());
}
