// Finds sidecar settings that are valid individually, but conflict or are incomplete together.

/** Settings that have no effect without --user-keys. */
const FOR_TOKENS: ReadonlySet<string> = new Set([
  'userTokenHeader',
  'userClaim',
  'userIssuer',
  'userAudience',
  'userRequiredClaims',
]);

/** Settings that have no effect without a control plane. */
const FOR_CONTROL: ReadonlySet<string> = new Set(['controlCa', 'controlCert', 'controlKey', 'controlToken']);

/**
 * Returns a one-sentence description of the problem and its fix, or undefined if there is no problem. `given` maps each
 * explicitly set setting to its flag or variable. Unless `needsPolicies` is set, neither policies nor a control plane
 * are required.
 */
export function settingsProblem(
  given: ReadonlyMap<string, string>,
  needsPolicies = true,
): string | undefined {
  return sourceProblem(given, needsPolicies) ?? tokenProblem(given) ?? grpcProblem(given);
}

function sourceProblem(given: ReadonlyMap<string, string>, needsPolicies: boolean): string | undefined {
  if (given.has('control')) return controlProblem(given);
  const ineffective = originsOf(given, FOR_CONTROL);
  if (ineffective !== '') return `${ineffective}: requires --control URL`;
  return given.has('policies') || !needsPolicies
    ? undefined
    : 'missing policies: pass --policies PATH (a file or a folder) or --control URL';
}

function controlProblem(given: ReadonlyMap<string, string>): string | undefined {
  const policies = given.get('policies');
  if (policies !== undefined)
    return `${policies}: cannot be combined with --control, because the control plane provides the policies`;
  return given.has('controlCert') === given.has('controlKey')
    ? undefined
    : '--control-cert and --control-key must be specified together';
}

/**
 * Returns an error if user token settings are given without --user-keys. Accepting them would wrongly suggest that
 * users are being verified.
 */
function tokenProblem(given: ReadonlyMap<string, string>): string | undefined {
  const ineffective = originsOf(given, FOR_TOKENS);
  return given.has('userKeys') || ineffective === ''
    ? undefined
    : `${ineffective}: requires --user-keys FILE, without which users are not verified`;
}

/** Checks only flags, because the variables may be meant for a run. A gateway ignores them. */
function grpcProblem(given: ReadonlyMap<string, string>): string | undefined {
  const grpc = [given.get('grpcPort'), given.get('grpcSocket')].find((origin) => origin?.startsWith('--'));
  return given.has('listen') && grpc !== undefined
    ? `${grpc}: cannot be combined with --listen, because a gateway serves only callers with a token or a certificate`
    : undefined;
}

function originsOf(given: ReadonlyMap<string, string>, names: ReadonlySet<string>): string {
  return [...given].flatMap(([name, origin]) => (names.has(name) ? [origin] : [])).join(', ');
}
