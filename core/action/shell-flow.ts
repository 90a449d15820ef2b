// Follows text through the pipes, groups and substitutions of a shell line, as a graph of who may read whose output.

/** A command, or without words a junction that passes on all that it reads. */
export type FlowNode = {
  /** The command's words, with quotes and redirections removed. */
  readonly words: readonly string[];
  /** The command's here-documents and here-strings. */
  readonly inputs: readonly string[];
  /** The nodes whose output it may get, on its standard input or through a substitution. They may form a cycle. */
  readonly feeders: readonly FlowNode[];
  /** Whether its standard input is a pipe, which may be that of a group around it. */
  readonly isPiped: boolean;
};

/** A node that is still being connected. */
export type OpenNode = FlowNode & { readonly feeders: FlowNode[]; isPiped: boolean };

/** A subshell, a substitution, or a compound command such as `{ a; }`. `closer` is the keyword that ends it. */
type Group = { readonly entry: OpenNode; readonly exit: OpenNode; readonly closer: string };

const CLOSERS = new Map([
  ['{', '}'],
  ['if', 'fi'],
  ['case', '}'],
  ...['for', 'select', 'until', 'while'].map((loop) => [loop, 'done'] as const),
]);
const KEYWORD = /^(?:[!{}]|if|then|elif|else|fi|while|until|do|done|esac|time)$/;

/** Whether the word is a keyword that another keyword or a command may follow. */
export function isKeyword(word: string): boolean {
  return KEYWORD.test(word);
}

/** Returns a junction that is fed by these nodes. */
export function junctionOf(feeders: FlowNode[], isPiped = false, inputs: readonly string[] = []): OpenNode {
  return { words: [], inputs, feeders, isPiped };
}

/** Connects the commands of one subshell or substitution, in the order in which they are parsed. */
export class ShellFlow {
  readonly #whole: Group;
  /** The compound commands that are open, with the innermost last. */
  readonly #groups: Group[] = [];
  /** The pipe that the next command reads. */
  #pipe: FlowNode | undefined;
  /** The output of the latest command or group, until it is known whether a pipe follows. */
  #output: FlowNode | undefined;
  /** The group that has just ended. The redirections that follow are its own. */
  #ended: Group | undefined;

  constructor(input: FlowNode) {
    this.#whole = groupOf(input, '');
  }

  /** What the next command reads. */
  get input(): FlowNode {
    return this.#pipe ?? this.#current.entry;
  }

  get #current(): Group {
    return this.#groups.at(-1) ?? this.#whole;
  }

  /** Adds the next command, which may be empty, and follows the keywords at its start. */
  add(command: OpenNode): void {
    const start = command.words.findIndex((word) => !isKeyword(word));
    for (const word of command.words.slice(0, start < 0 ? undefined : start + 1)) this.#followKeyword(word);
    const [ended, input] = [this.#ended, this.input];
    this.#ended = undefined;
    ended?.entry.feeders.push(junctionOf([...command.feeders], false, command.inputs));
    command.feeders.push(ended?.exit ?? input);
    command.isPiped = input.isPiped;
    // A pipe continues after a line break.
    if (start >= 0) this.#pipe = undefined;
    this.#setOutput(ended?.exit ?? (start < 0 ? undefined : command));
  }

  /** Opens or closes a compound command, if the word is such a keyword. */
  #followKeyword(word: string): void {
    const closer = CLOSERS.get(word);
    if (closer !== undefined) {
      this.#setOutput(undefined);
      this.#groups.push(groupOf(this.input, closer));
      this.#pipe = undefined;
    } else if ((word === 'esac' ? '}' : word) === this.#groups.at(-1)?.closer) {
      this.#flush();
      this.#ended = this.#groups.pop();
    }
  }

  /** Adds a subshell, whose flow began with this one's `input`. */
  addSubshell(subshell: ShellFlow): void {
    subshell.end();
    this.#ended = subshell.#whole;
    this.#pipe = undefined;
  }

  /** Sends the output of the latest command or group to the next. */
  pipe(): void {
    this.#pipe = junctionOf(this.#output === undefined ? [] : [this.#output], true);
    this.#output = undefined;
  }

  /** Returns the output of all commands. */
  end(): FlowNode {
    this.#flush();
    return this.#whole.exit;
  }

  /** Completes the output of the current group, whose last member may be a group too. */
  #flush(): void {
    this.#setOutput(this.#ended?.exit);
    this.#setOutput(undefined);
  }

  /** No pipe has taken the earlier output, so it is part of its group's. */
  #setOutput(output: FlowNode | undefined): void {
    if (this.#output !== undefined) this.#current.exit.feeders.push(this.#output);
    this.#output = output;
  }
}

function groupOf(input: FlowNode, closer: string): Group {
  return { entry: junctionOf([input], input.isPiped), exit: junctionOf([]), closer };
}
