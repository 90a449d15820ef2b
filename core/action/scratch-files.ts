// Tells whether a call deletes only scratch files: those in a temporary directory, and those that the agent wrote.

import type { Call } from '../call/call.ts';
import { agentToolKindOf, editedPathOf, patchesOf } from './agent-tool-kinds.ts';
import { type Arguments, textsOf } from './argument-values.ts';
import { actionsOfCall, unconditionalActionsOf } from './call-actions.ts';
import { commandsOfCall, MAX_SHELL_LENGTH } from './call-commands.ts';
import { actionsOfRuns } from './shell-actions.ts';
import type { ParsedRun, ProgramRun } from './shell-programs.ts';
import { ShellScope } from './shell-scope.ts';

/** Matches a path below a temporary directory. A bare wildcard would also match the files of other programs. */
const TEMPORARY = /^(?:\/private)?\/(?:var\/)?tmp\/(?!.*\/\.\*)\.?\w[\w./*-]*$/;

const REMOVERS = ['rm', 'rmdir', 'unlink'];
const RECURSIVE = /^-(?:[a-z]*r|-r)/i;
/** After these, a path may no longer mean the file that the agent wrote. */
const RELINKERS = ['ln', 'mv', 'mount', 'read', 'for', 'eval', 'source', '.', 'pushd', 'popd', 'xargs'];

/** A program, with the resolved paths of its operands and of the files that it replaces. */
type PlacedRun = {
  readonly run: ProgramRun;
  readonly paths: readonly string[];
  readonly outputs: readonly string[];
};

/** Whether the call deletes files, and all of them are scratch files. False if that is uncertain. */
export function deletesOnlyScratchFiles(call: Call): boolean {
  const { runs } = commandsOfCall(call);
  if (!actionsOfCall(call).includes('DeleteFiles') || unconditionalActionsOf(call).includes('DeleteFiles'))
    return false;
  if (runs.some((run) => run === undefined || RELINKERS.includes(run.program))) return false;
  const written = new Set<string>();
  let deletes = false;
  for (const { run, paths, outputs } of place(runs)) {
    for (const path of outputs) written.add(path);
    if (!actionsOfRuns([run]).includes('DeleteFiles')) continue;
    // A write to a directory fails, so it does not show that the directory is the agent's.
    const isRecursive = run.args.some((arg) => RECURSIVE.test(arg));
    const isWritten = (path: string): boolean =>
      !isRecursive && isLiteral(path) && (written.has(path) || call.writtenFiles?.has(path) === true);
    const isScratch = (path: string): boolean =>
      isWritten(path) || (isLiteral(path.replaceAll('*', '')) && TEMPORARY.test(path));
    // Behind a wrapper such as `ssh`, the path may be on another machine.
    if (!REMOVERS.includes(run.program) || run.isCaptured || paths.length === 0 || !paths.every(isScratch))
      return false;
    deletes = true;
  }
  return deletes;
}

/** Returns the paths of the files whose whole content these calls write. It stops once the work reaches its bound. */
export function filesWrittenBy(calls: readonly Call[]): ReadonlySet<string> {
  const written = new Set<string>();
  let left = MAX_SHELL_LENGTH;
  for (const call of calls) {
    const { texts, runs } = commandsOfCall(call);
    const byEdit = agentToolKindOf(call) === 'edit' ? filesCreatedBy(call.args ?? {}) : [];
    for (const path of [...byEdit, ...place(runs).flatMap(({ outputs }) => outputs)]) written.add(path);
    for (const text of texts) left -= text.length;
    if (left < 0) break;
  }
  return written;
}

function filesCreatedBy(args: Arguments): string[] {
  return [
    ...textsOf([args.content, args.file_text]).flatMap(() => editedPathOf(args) ?? []),
    ...patchesOf(args).flatMap((patch) => patch.match(/(?<=^\*\*\* Add File: ).+/gm) ?? []),
  ];
}

function isLiteral(path: string): boolean {
  return /^[\w./ @+-]+$/.test(path) && !path.split('/').includes('..');
}

/** Resolves the operands and replaced files of each program, by following `cd` and assignments. */
function place(runs: readonly ParsedRun[]): PlacedRun[] {
  const scope = new ShellScope();
  return runs.flatMap((run, at) => {
    if (run === undefined) return [];
    const paths = run.args.filter((arg) => !arg.startsWith('-')).map((arg) => scope.resolve(arg));
    const placed = { run, paths, outputs: run.replaced.map((path) => scope.resolve(path)) };
    scope.follow(run, runs[at - 1]);
    return [placed];
  });
}
