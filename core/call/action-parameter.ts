// What the schema of a tool says about the arguments of its calls. core/action/tool-schema.ts finds it.

/**
 * What the value of a parameter is.
 * - command: a shell line, or the words of a command.
 * - commands: a list of shell lines.
 * - patch: a patch, which may delete files.
 * - operation: a choice with a value such as `send_email`.
 * - fileOperation: a choice of a file tool, where `delete` alone deletes a file.
 * - deletedPath: the path that the tool deletes.
 */
export type ParameterKind = 'command' | 'commands' | 'patch' | 'operation' | 'fileOperation' | 'deletedPath';

/** A parameter that can perform an action. `parents` are the fields that lead to it, through any lists between them. */
export type ActionParameter = {
  readonly parents: readonly string[];
  readonly name: string;
  readonly kind: ParameterKind;
  /** The declared parameter beside it with which a call can choose a language that is not a shell. */
  readonly language: string | undefined;
};
