// Finds the actions of tools whose effect depends on their arguments, such as SQL and patches.

import type { ToolAction } from './actions.ts';
import { patchesOf } from './agent-tool-kinds.ts';
import { type Arguments, textsOf } from './argument-values.ts';
import { actionsOfOperation } from './name-actions.ts';
import { actionsOfPatch } from './shell-actions.ts';
import { SQL_ACCESS_CHANGE, SQL_DELETION } from './sql-actions.ts';

/** Extracts actions from the arguments of matching tools. */
type ArgumentReader = {
  /** Matches the names of the tools. */
  readonly tools: RegExp;
  /** The actions that these tools can perform. */
  readonly actions: readonly ToolAction[];
  actionsOf(args: Arguments): readonly ToolAction[];
};

const ARGUMENT_READERS: readonly ArgumentReader[] = [
  {
    tools: /^apply_patch$/i,
    actions: ['DeleteFiles'],
    actionsOf: (args) =>
      args.type === 'delete_file' ? ['DeleteFiles'] : patchesOf(args).flatMap(actionsOfPatch),
  },
  {
    tools: /(?:^|_)git_push$/i,
    actions: ['ForcePush'],
    actionsOf: (args) => (args.force || args.forceWithLease || args.force_with_lease ? ['ForcePush'] : []),
  },
  {
    tools:
      /(?:^|[-_])(?:(?:execute|exec|run|write|db|mysql|postgres|sql|sqlite)[-_]?(?:sql|query)|sql|apply_migration)$|^query$/i,
    actions: ['ChangeAccess', 'DeleteData'],
    actionsOf: ({ sql, query, statement }) => actionsOfSql(textsOf([sql, query, statement]).join(';')),
  },
  // OpenClaw's programs call this tool, but its requests do not have the schema.
  {
    tools: /^message$/i,
    actions: ['SendMessage', 'ChangeAccess', 'DeleteData'],
    actionsOf: ({ action }) => textsOf([action]).flatMap((each) => actionsOfOperation(each, 'message')),
  },
];

/** The readers for the arguments of the tool with these names. */
export function readersOf(names: readonly string[]): ArgumentReader[] {
  return ARGUMENT_READERS.filter(({ tools }) => names.some((name) => tools.test(name)));
}

function actionsOfSql(sql: string): ToolAction[] {
  return [
    ...(SQL_ACCESS_CHANGE.test(sql) ? ['ChangeAccess' as const] : []),
    ...(SQL_DELETION.test(sql) ? ['DeleteData' as const] : []),
  ];
}
