// Tool parameters that can perform an action, as derived from the tool's schema by core/action/tool-schema.ts.

/**
 * The meaning of a parameter's value.
 * - command: a shell line, or the words of a command.
 * - commands: a list of shell lines.
 * - patch: a patch, which may delete files.
 * - operation: an enum with a value such as `send_email`.
 * - fileOperation: an enum of a file tool, where `delete` alone deletes a file.
 * - deletedPath: the path that the tool deletes.
 */
export type ParameterKind = 'command' | 'commands' | 'patch' | 'operation' | 'fileOperation' | 'deletedPath';

/** A parameter that can perform an action. `parents` is the path of enclosing fields, with any array levels omitted. */
export type ActionParameter = {
  readonly parents: readonly string[];
  readonly name: string;
  readonly kind: ParameterKind;
  /** The name of a sibling parameter that can select a language other than shell, if the schema declares one. */
  readonly language: string | undefined;
  /** For an operation, the actions that the values of its enum perform. */
  readonly actions?: readonly string[];
};
