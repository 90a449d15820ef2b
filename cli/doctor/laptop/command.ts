// `flyball doctor`: finds problems that would prevent `flyball run` from governing an agent on this machine, and prints
// the fixes.

import { existsSync } from 'node:fs';
import { createClock } from '../../../lib/runtime/clock.ts';
import { Problem, toProblem } from '../../../lib/runtime/problem.ts';
import { boolean } from '../../../lib/runtime/setting-parsers.ts';
import { startRelay } from '../../../sidecar/front-ends/gateway/relay/relay.ts';
import { GATEWAY_CLIENT_SETTINGS, relayProblem } from '../../../sidecar/front-ends/gateway/settings.ts';
import { SIDECAR_SETTINGS } from '../../../sidecar/settings/settings.ts';
import { ALWAYS_ON, findAlwaysOnPolicies, withoutFolder } from '../../always-on/config.ts';
import type { Command, Invocation } from '../../command/command.ts';
import { reportingProblems } from '../../command/problem-command.ts';
import { stateFolderOf } from '../../command/state-folder.ts';
import { probeStateFolder } from '../../local-sidecar/state-probe.ts';
import { describeToolCoverage } from '../../local-sidecar/tool-coverage/coverage-text.ts';
import { readSavedCoverage } from '../../local-sidecar/tool-coverage/saved-coverage.ts';
import { applySystemSettings } from '../../macos/system-settings.ts';
import { readPolicyFiles } from '../../policy/policy-directory.ts';
import { USUAL_POLICIES } from '../../policy/policy-file-name.ts';
import { join } from '../../run/join.ts';
import { joinUrl } from '../../run/join-url.ts';
import { causesFirst } from '../causes.ts';
import { reportFindings } from '../report.ts';
import { CLIENT_CHECKS } from './client-checks.ts';
import { ENVIRONMENT_CHECKS } from './environment-checks.ts';
import { FILE_CHECKS } from './file-checks.ts';
import type { Laptop } from './laptop.ts';
import { SERVER_CHECKS } from './server-checks.ts';
import { findService } from './service.ts';
import { describeTypedAgents, TYPED_AGENT_CHECK } from './typed-agents.ts';

const CHECKS = [...FILE_CHECKS, ...SERVER_CHECKS, ...ENVIRONMENT_CHECKS, ...CLIENT_CHECKS, TYPED_AGENT_CHECK];

const { policies, labels, namespace, namespaceLabels, state, port, healthPort } = SIDECAR_SETTINGS;
const { agent, upstreams, upstreamCa, prices } = SIDECAR_SETTINGS;

const TABLE = {
  connect: {
    flag: '--connect',
    parser: boolean(),
    default: 'false',
    doc: 'Also contact other hosts: a gateway, or the upstreams in use. No API key is sent.',
  },
  json: {
    flag: '--json',
    parser: boolean(),
    default: 'false',
    doc: 'Print one line of JSON for each finding.',
  },
  policies,
  alwaysOn: ALWAYS_ON,
  labels,
  namespace,
  namespaceLabels,
  state,
  port,
  healthPort,
  upstreams,
  upstreamCa,
  prices,
  agent,
  join: {
    flag: '--join',
    env: 'FLYBALL_JOIN',
    parser: joinUrl(),
    doc: 'The server that flyball run would join.',
  },
  ...GATEWAY_CLIENT_SETTINGS,
} as const;

type DoctorInvocation = Invocation<typeof TABLE>;

/** Prints the findings of all checks. The exit code is 1 if one is an error. */
export const doctor: Command<typeof TABLE> = reportingProblems({
  name: 'doctor',
  summary: 'diagnose problems with Flyball on this machine, and suggest fixes',
  group: 'observe',
  exitCodes: { 0: 'no errors were found; there may be warnings', 1: 'an error was found' },
  usage: ['doctor [--connect] [--json] [settings of run]'],
  description:
    'Checks policies, prices, the state folder, ports, running servers, base URLs,\n' +
    'proxies, CAs, and clients that would bypass Flyball. Each line describes a\n' +
    'problem and its fix. --policies defaults to policies/. No other host is contacted\n' +
    'without --connect. docs/reference/command-line.md#checks-of-flyball-doctor lists the checks.\n' +
    'Also shows whether typing the name of each installed agent is governed, and\n' +
    'which tools each action covered in earlier runs.',
  examples: [
    ['flyball doctor', 'check this shell and folder'],
    ['flyball doctor --connect', 'also check that providers are reachable'],
  ],
  table: TABLE,
  positionals: { max: 0, hint: () => 'Specify policies with --policies PATH' },
  run: async (invocation) => {
    const { settings, given, terminal } = invocation;
    const problem = relayProblem(given, settings.join?.protocol === 'https:');
    if (problem !== undefined) throw new Problem('INVALID', problem);
    if (settings.connect || settings.join) await applySystemSettings(terminal, process.platform);
    const laptop = await inspectLaptop(invocation);
    const found = [];
    // Run sequentially, so that two checks never probe the same port concurrently.
    for (const { name, severity, find } of CHECKS)
      found.push(...(await find(laptop)).map((finding) => ({ check: name, severity, ...finding })));
    if (!settings.json)
      terminal.err(describeSavedCoverage(laptop, settings.agent) + describeTypedAgents(laptop.env));
    return reportFindings(causesFirst(found), { json: settings.json, checks: CHECKS.length }, terminal);
  },
});

/** Describes the tool coverage that runs have saved, for one agent or for all. */
function describeSavedCoverage(laptop: Laptop, only: string | undefined): string {
  const folder = stateFolderOf(laptop);
  if (folder === undefined || laptop.hang !== undefined) return '';
  return readSavedCoverage(folder)
    .filter((saved) => only === undefined || saved.agent === only)
    .map((saved) => `last recorded tool coverage of ${saved.agent}:\n${describeToolCoverage(saved)}`)
    .join('');
}

async function inspectLaptop(invocation: DoctorInvocation): Promise<Laptop> {
  const { settings, version, terminal } = invocation;
  const { env } = terminal;
  const hang = await probeStateFolder(stateFolderOf({ settings, env }));
  const service = settings.policies === undefined && hang === undefined ? findService(env) : undefined;
  const named = settings.policies ?? [USUAL_POLICIES].filter(existsSync);
  const alwaysOn = settings.alwaysOn ? findAlwaysOnPolicies(env) : undefined;
  const groups = [alwaysOn === undefined ? [] : [alwaysOn], withoutFolder(named, alwaysOn)].filter(
    ({ length }) => length > 0,
  );
  return {
    settings,
    env,
    secretEnv: invocation.secretEnv,
    version,
    join: settings.join ?? service,
    mayConnect: settings.connect,
    policies: await Promise.all(groups.map(async (paths) => ({ paths, load: await readPolicyFiles(paths) }))),
    hang,
    tryJoin: (server) => tryJoin(server, invocation).catch((error) => [toProblem(error).message]),
  };
}

async function tryJoin(
  url: URL,
  { settings, terminal, version }: DoctorInvocation,
): Promise<readonly string[]> {
  const quiet = { clock: createClock(), say: () => undefined };
  const relay = url.protocol === 'https:' ? await startRelay(url, settings, quiet) : undefined;
  const options = { env: terminal.env, version, server: relay && url };
  const result = await join(relay?.url ?? url, settings.agent ?? 'unknown', options).finally(relay?.close);
  return result.kind === 'rejected' ? result.problems : [];
}
