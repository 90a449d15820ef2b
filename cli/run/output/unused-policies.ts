// Tells a run's user about the policies that `flyball init` wrote, if the run does not apply them.

import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { attempt } from '../../../core/common/attempt.ts';
import { withoutFolder } from '../../always-on/config.ts';
import { readTextUpTo } from '../../command/local-files.ts';
import { isPolicyFileName, USUAL_POLICIES } from '../../policy/policy-file-name.ts';

const MAX_FILES = 20;
const MAX_BYTES = 2 ** 16;

type Sources = { readonly policies: unknown; readonly join: unknown; readonly control: unknown };

/** Returns one line, or '' if the user has chosen a source of policies, or the current folder has none. */
export function describeUnusedPolicies(
  settings: Sources,
  env: NodeJS.ProcessEnv,
  alwaysOnFolder: string | undefined,
): string {
  // An outer run may apply the folder.
  const hasSource = (settings.policies ?? settings.join ?? settings.control ?? env.FLYBALL_URL) !== undefined;
  if (
    hasSource ||
    !existsSync(USUAL_POLICIES) ||
    withoutFolder([USUAL_POLICIES], alwaysOnFolder).length === 0
  )
    return '';
  // Other tools have folders of this name too.
  const hasPolicy = attempt(() => readdirSync(USUAL_POLICIES))
    ?.filter(isPolicyFileName)
    .slice(0, MAX_FILES)
    .some((name) => readTextUpTo(join(USUAL_POLICIES, name), MAX_BYTES).includes('flyball.dev/'));
  return hasPolicy
    ? `flyball: warning: this run does not apply ${USUAL_POLICIES}; to apply it, use flyball run --policies ${USUAL_POLICIES}\n`
    : '';
}
