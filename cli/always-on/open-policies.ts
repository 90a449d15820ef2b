// The policies of a sidecar without a control plane.

import type { PolicySource } from '../../core/policy/policy-source.ts';
import { withCheckedEdits } from '../policy/checked-edits.ts';
import type { PolicyParser } from '../policy/parsed-files.ts';
import { createPolicyDirectory, parseInThisProcess } from '../policy/policy-directory.ts';
import type { PolicyFile } from '../policy/policy-yaml.ts';
import { createProcessParser } from '../policy-process/process-parser.ts';
import { withoutFolder } from './config.ts';
import { withAlwaysOn } from './policy-source.ts';

type OtherPolicies = {
  readonly flagPolicy?: PolicyFile | undefined;
  readonly alwaysOnFolder?: string | undefined;
};

/** Returns the source of all these policies. If there are none, it is empty, and calls are only measured. */
export function openPolicySource(
  paths: readonly string[],
  { flagPolicy, alwaysOnFolder }: OtherPolicies,
  parser?: PolicyParser,
): PolicySource {
  const files = withoutFolder(paths, alwaysOnFolder);
  // A parser process saves memory, but its start costs more than parsing the small policies of flags and of always-on.
  const parse = parser ?? (files.length > 0 ? createProcessParser() : parseInThisProcess);
  const named = openFiles(files, parse, flagPolicy === undefined ? [] : [flagPolicy]);
  if (alwaysOnFolder === undefined) return named;
  return withAlwaysOn(openFiles([alwaysOnFolder], parseInThisProcess, []), named);
}

function openFiles(
  paths: readonly string[],
  parse: PolicyParser,
  fixed: readonly PolicyFile[],
): PolicySource {
  if (paths.length + fixed.length > 0) return withCheckedEdits(createPolicyDirectory(paths, parse, fixed));
  const none = { kind: 'loaded', policies: [], documents: [], warnings: [] } as const;
  return { load: () => Promise.resolve(none), watch: () => undefined, close: () => undefined };
}
