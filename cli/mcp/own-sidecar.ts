// The sidecar that `flyball mcp --policies` starts for one server.

import { isDeepStrictEqual } from 'node:util';
import { isMap } from '../../core/common/plain-value.ts';
import { policyLabel, policyName } from '../../core/denial/denial.ts';
import { type PolicySet, planPolicySet, policyOf } from '../../core/policy/plan.ts';
import { type LimitView, toView } from '../../core/view/limit-view.ts';
import { getRawView } from '../../lib/admin/view-client.ts';
import { readSettings } from '../../lib/runtime/settings.ts';
import { agentLabels } from '../../sidecar/settings/agent-labels.ts';
import { SIDECAR_SETTINGS, type SidecarSettings } from '../../sidecar/settings/settings.ts';
import { createPolicyDirectory } from '../policy/policy-directory.ts';
import { createProcessParser } from '../policy-process/process-parser.ts';
import type { CommandSidecar } from '../run/command-sidecar.ts';
import { connectSidecar } from '../run/connect-sidecar.ts';
import type { McpInvocation } from './settings.ts';

const TOKEN_REQUIRED =
  'requires a user token, which flyball mcp cannot send: serve the tool over HTTP, or let that sidecar accept calls without a token';

/** Starts a dedicated sidecar. `ofAgent` is the agent's sidecar, which checks each call first. */
export async function startOwnSidecar(
  { settings: given, terminal, version }: McpInvocation,
  ofAgent: URL | undefined,
): Promise<CommandSidecar> {
  const defaults = readSettings(SIDECAR_SETTINGS, { flag: new Map(), env: new Map() });
  if (defaults.kind === 'invalid') return { kind: 'none', problems: defaults.problems };
  const lacksApprover = given.confirmation === 'code';
  // The agent's sidecar already holds every stop of that agent until a person confirms the resume.
  const confirmation = lacksApprover && ofAgent !== undefined ? undefined : given.confirmation;
  const settings = {
    ...defaults.settings,
    ...given,
    confirmation,
    port: 0,
    healthPort: 0,
    summary: 'text',
  } as const;
  const { tools } = await readRules(settings);
  for (const rule of tools.filter(({ longRunning }) => longRunning.length > 0))
    terminal.err(
      `flyball mcp: warning: ${policyName(policyLabel(policyOf(rule)))}: longRunning does not create tasks over stdio; ` +
        'serve the tool over HTTP: docs/guides/long-tools.md\n',
    );
  for (const rule of tools.filter(
    ({ requireApproval = [], shadow }) => lacksApprover && requireApproval.length > 0 && !shadow,
  ))
    terminal.err(
      `flyball mcp: warning: ${policyName(policyLabel(policyOf(rule)))}: requireApproval denies its calls here, because nobody can approve them; ` +
        'to be asked, pass --policies to flyball run instead, or use --join or --confirmation sha256:HASH\n',
    );
  const there = ofAgent === undefined || given.state !== undefined ? [] : await fetchLimits(ofAgent);
  if (typeof there === 'string')
    return { kind: 'none', problems: [`the sidecar at ${ofAgent?.origin} ${there}`] };
  // Drop the providers' base URLs. They belong to the server, which does not call providers through this sidecar.
  const { HOME, XDG_STATE_HOME } = terminal.env;
  return connectSidecar(
    {
      name: `flyball mcp of ${given.name}`,
      settings,
      lacksApprover,
      isSavedElsewhere: (rule) =>
        there.some((other) => isSameLimit(toView(rule, rule.per, undefined), other)),
      // The client owns this process's standard error, even if that is a terminal, so no code may appear there.
      terminal: { ...terminal, env: { HOME, XDG_STATE_HOME }, isErrOnScreen: () => false },
      version,
    },
    given.agent ?? 'mcp',
  );
}

/** Reads the policy rules. Returns an empty result for invalid policies, which the sidecar reports at startup. */
async function readRules(settings: SidecarSettings): Promise<PolicySet> {
  const load = await createPolicyDirectory(settings.policies ?? [], createProcessParser()).load();
  return planPolicySet(load.kind === 'loaded' ? load.policies : [], agentLabels(settings), 1);
}

/** Returns the limits that apply at the agent's URL, or the reason why a sidecar does not list them. */
async function fetchLimits(ofAgent: URL): Promise<Partial<LimitView>[] | string> {
  // A joined run lists the server's limits at the agent's URL, and its own at the URL without the run.
  const paths = new Set([ofAgent.pathname, ofAgent.pathname.replace(/^\/run\/[^/]+/, '')]);
  const limits: Partial<LimitView>[] = [];
  for (const path of paths) {
    const fetched = await getRawView(new URL(ofAgent.origin + path), '/v1/limits');
    if (fetched.kind === 'rejected' && fetched.status === 401) return TOKEN_REQUIRED;
    if (fetched.kind !== 'answered' || !isMap(fetched.body) || !Array.isArray(fetched.body.limits))
      return 'did not return its limits; try again';
    limits.push(...fetched.body.limits.filter(isMap));
  }
  return limits;
}

function isSameLimit(own: LimitView, other: Partial<LimitView>): boolean {
  const fields = ['policy', 'limit', 'unit', 'mode', 'quota', 'windowSeconds', 'period', 'timeZone'] as const;
  return (
    fields.every((field) => own[field] === other[field]) &&
    isDeepStrictEqual(Object.keys(own.key), Object.keys(other.key ?? {})) &&
    // Round-trip through JSON to drop undefined fields, because `other` also came from JSON.
    isDeepStrictEqual(JSON.parse(JSON.stringify(own.match)), other.match)
  );
}
