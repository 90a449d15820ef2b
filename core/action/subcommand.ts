// Reads the subcommand of any program, such as `cluster delete` in `tool --region eu cluster delete prod`.

import { PLAIN_PROGRAMS, SHELLS } from './program-kinds.ts';
import { wordsIn } from './tool-words.ts';

/** Later operands are the names of things, not commands. */
const MAX_OPERANDS = 5;

/** Verbs that change nothing remote. Their operands are names, so `kubectl get deploy` deploys nothing. */
const HARMLESS_VERBS = new Set(
  wordsIn(`bench build can cat check checkout compile completion describe diff doctor explain find fmt format generate get
    grep help history info init inspect lint list log logs ls new plan preview pull query read search show status
    template test tree validate version view wait watch why`),
);

/** Verbs whose next word is the kind of thing that they act on. Further words are names. */
const OBJECT_VERBS = new Set(wordsIn('add create edit install update'));

/** Options that take no value in most programs. */
const FLAG =
  /^-(?:[ABUgqrvy]|-(?:non?-.*|yes|force|quiet|silent|verbose|debug|offline|global|recursive|batch-mode)?)$/;

const COMMAND_WORD = /^[a-z][\w:-]{0,63}$/i;
/** The name of an image or a container follows these. */
const CONTAINER_COMMAND = /^(?:docker|podman|kubectl) (?:run|exec)$/;
/** Its operands are the names of tests. */
const TEST_RUNNER = /tests?(?:\.\w{1,4})?$/;
/** Each of its operands is a task. */
const TASK_RUNNER = /^(?:make|mvnw?|gradlew?|just|task|rake|sbt|turbo)$/;
const ALSO_NOUN = /^(?:build|history|logs?|plan|preview|query|template|version)$/;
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

/**
 * Returns the words of the subcommand in lower case, with `db:reset` and `purge-queue` as two words each. They end at a
 * harmless verb. The result is empty for a program without subcommands.
 */
export function subcommandOf(program: string, args: readonly string[]): string[] {
  if (PLAIN_PROGRAMS.has(program) || TEST_RUNNER.test(program)) return [];
  const words = verbsOfScript(program, args);
  const operands = operandsOf(args).filter(
    (operand, at, all) => !isBeforeCommand(program, operand, all[at + 1]),
  );
  for (const [at, operand] of operands.entries()) {
    const isContainer = CONTAINER_COMMAND.test(`${program} ${operands[at - 1]}`);
    const parts = COMMAND_WORD.test(operand) && !isContainer ? wordsOfCommand(operand) : [];
    const isLast = OBJECT_VERBS.has(words.at(-1) ?? '');
    const end = parts.findIndex(isHarmlessVerb);
    words.push(...(end < 0 ? parts : parts.slice(0, end + 1)));
    if (isLast || end >= 0) break;
  }
  return words;
}

/** Whether a harmless verb is only an earlier task, as in `make test deploy`, or a noun, as in `template delete`. */
function isBeforeCommand(program: string, operand: string, next: string | undefined): boolean {
  if (next === undefined || operand === 'help') return false;
  if (TASK_RUNNER.test(program)) return precedesNames(wordsOf(operand)[0] ?? '');
  return wordsOf(operand).some((word) => ALSO_NOUN.test(word)) && ACTS_ON_NOUN.test(next);
}

/** A word in the middle of a compound is a noun, as `build` is in `delete-build-files`. */
function wordsOfCommand(operand: string): string[] {
  return wordsOf(operand).filter(
    (word, at, all) => at === 0 || at === all.length - 1 || !ALSO_NOUN.test(word),
  );
}

function verbsOfScript(program: string, args: readonly string[]): string[] {
  const script = SHELLS.has(program) || INTERPRETER.test(program) ? args.find(isOperand) : program;
  const [verb = ''] = wordsOf(SCRIPT.exec(script ?? '')?.[1] ?? '');
  return SCRIPT_VERBS.has(verb) ? [verb] : [];
}

/** A word after an unknown option is its value, unless it starts a subcommand, as in `gsutil -m rm a`. */
function operandsOf(args: readonly string[]): string[] {
  const isValue = (arg: string, at: number): boolean =>
    mayBeOptionValue(args, at) &&
    (precedesNames(arg) || !isOperand(args[at + 1] ?? '-') || precedesNames(args[at + 1] ?? ''));
  return args.filter((arg, at) => isOperand(arg) && !isValue(arg, at)).slice(0, MAX_OPERANDS);
}

function isOperand(arg: string): boolean {
  return !arg.startsWith('-');
}

function wordsOf(operand: string): string[] {
  return operand.split(/[-_:]|(?<=[a-z])(?=[A-Z])/).map((word) => word.toLowerCase());
}
