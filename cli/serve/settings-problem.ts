// Settings of a sidecar that are each valid, and together are not.

/** Settings that do nothing until tokens are verified. */
const FOR_TOKENS: ReadonlySet<string> = new Set([
  'userTokenHeader',
  'userClaim',
  'userIssuer',
  'userAudience',
]);

/** Settings that do nothing without a control plane. */
const FOR_CONTROL: ReadonlySet<string> = new Set(['controlCa', 'controlCert', 'controlKey', 'controlToken']);

/**
 * What is wrong, in one sentence with the fix; undefined when nothing is. `given`: the names of the settings that somebody gave,
 * and by which flag or variable.
 */
export function settingsProblem(given: ReadonlyMap<string, string>): string | undefined {
  return sourceProblem(given) ?? tokenProblem(given);
}

function sourceProblem(given: ReadonlyMap<string, string>): string | undefined {
  if (given.has('control')) return controlProblem(given);
  const vain = originsOf(given, FOR_CONTROL);
  if (vain !== '') return `${vain}: this has no effect without --control URL; give it too`;
  return given.has('policies')
    ? undefined
    : 'missing policies: give --policies PATH, a file or a directory, or --control URL';
}

function controlProblem(given: ReadonlyMap<string, string>): string | undefined {
  const policies = given.get('policies');
  if (policies !== undefined)
    return `${policies}: with --control the policies are those of the control plane; give one of the two`;
  return given.has('controlCert') === given.has('controlKey')
    ? undefined
    : '--control-cert and --control-key belong together: give both';
}

/** Who gives one of these settings takes users for verified. */
function tokenProblem(given: ReadonlyMap<string, string>): string | undefined {
  const vain = originsOf(given, FOR_TOKENS);
  return given.has('userKeys') || vain === ''
    ? undefined
    : `${vain}: users are verified only with --user-keys FILE; give it too`;
}

function originsOf(given: ReadonlyMap<string, string>, names: ReadonlySet<string>): string {
  return [...given].flatMap(([name, origin]) => (names.has(name) ? [origin] : [])).join(', ');
}
