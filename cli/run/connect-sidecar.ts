// Provides the sidecar for `flyball run`, either by starting one or by joining a running `flyball serve`.

import { agentUrl, RUN_ID } from '../../lib/agent-env/base-urls.ts';
import { CALL_PORT, HEALTH_PORT } from '../../lib/agent-env/ports.ts';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import type { Sidecar } from '../../sidecar/start/sidecar.ts';
import { type Terminal, TRANSIENT } from '../command/command.ts';
import { errStyle } from '../command/output-style.ts';
import { stateFolderOf } from '../command/state-folder.ts';
import { wrapMessages } from '../command/wrap.ts';
import { overriddenProviders } from '../local-sidecar/environment.ts';
import { podName, type StandaloneOptions, startStandalone } from '../local-sidecar/in-process-sidecar.ts';
import { usageOf } from '../local-sidecar/output/summary.ts';
import { publishRunAddress } from '../machine/registry.ts';
import { SavedDecisions } from '../machine/saved-decisions.ts';
import { inheritFromLaunchers } from '../naming/copy-usage.ts';
import { defaultAgentName } from '../naming/default-name.ts';
import type { CommandSidecar, CommandSidecarOptions } from './command-sidecar.ts';
import { toFlagRemedy } from './flag-limits/flag-remedy.ts';
import { LimitNotes } from './output/limit-notes.ts';
import { hintAtSubscription } from './output/subscription-hint.ts';
import { findProject } from './project.ts';
import { openPrompts } from './prompts/run-prompts.ts';

/**
 * Joins the sidecar specified in the settings, or starts a new one. A descendant `flyball mcp` process can find the
 * sidecar until `leave` is called.
 */
export async function connectSidecar(options: CommandSidecarOptions, agent: string): Promise<CommandSidecar> {
  const connected = await joinOrStart(options, agent);
  if (connected.kind === 'none') return connected;
  const removeAddress = publishRunAddress(connected.url);
  return { ...connected, leave: () => connected.leave().finally(removeAddress) };
}

/** Like `connectSidecar`. Without --agent, the agent is named after the script or the command in `words`. */
export async function connectSidecarFor(
  options: CommandSidecarOptions,
  words: readonly string[],
): Promise<CommandSidecar> {
  const { agent } = options.settings;
  const connected = await connectSidecar(options, agent ?? defaultAgentName(words));
  const state = connected.kind === 'found' ? connected.sidecar?.state : undefined;
  if (agent === undefined && state?.kind === 'folder') inheritFromLaunchers(state.folder, words);
  return connected;
}

async function joinOrStart(options: CommandSidecarOptions, agent: string): Promise<CommandSidecar> {
  const { join: url } = options.settings;
  if (url === undefined) return startOwn(options, agent);
  return (await import('./joined-sidecar.ts')).joinSidecar(url, { options, agent, startOwn });
}

async function startOwn(options: CommandSidecarOptions, agent: string): Promise<CommandSidecar> {
  const { settings, terminal, flagPolicy } = options;
  let sidecar: Sidecar | undefined;
  const saved = new SavedDecisions(
    stateFolderOf({ settings: { state: settings.state }, env: terminal.env }),
    (id) => sidecar?.decision(id),
  );
  // Print no notes with a JSON summary, because a program parses standard error.
  const say = settings.summary === 'text' ? terminal.err : () => undefined;
  const notes = openLimitNotes(say, terminal, saved);
  const { topUps, approvals, remedyOf, ...prompts } = openPrompts(options, () => sidecar);
  const workload = workloadOf(settings, agent);
  const started = await startStandalone({
    ...describeRun(workload, findProject(terminal.env)),
    ...options,
    ports: portChoices(settings),
    logForm: settings.summary === 'json' ? 'json' : 'text',
    isForOneCommand: true,
    measuresCacheLoss: true,
    topUps,
    approvals,
    remedyOf: (denial, call) => remedyOf(denial, call) ?? (flagPolicy && toFlagRemedy(denial)),
    onCoveredByPlan: settings.summary === 'text' ? hintAtSubscription(settings, terminal) : undefined,
    callLimited: (call) => {
      notes.limited(call);
      topUps?.limited(call);
    },
  });
  if (started.kind === 'failed') return { kind: 'none', problems: started.problems };
  const own = started.sidecar;
  sidecar = own;
  const origin = `http://127.0.0.1:${own.port}`;
  return {
    kind: 'found',
    origin,
    // The run id is the pod name, so that calls over gRPC belong to the same session.
    url: agentUrl(origin, agent, RUN_ID.test(workload.pod) ? workload.pod : undefined),
    grpcTarget: own.grpcTarget,
    proxy: settings.forwardProxy ? origin : undefined,
    providers: overriddenProviders(terminal.env, settings.upstreams),
    warnings: '',
    heading: 'usage summary',
    upstreams: [...own.upstreams.values()],
    sidecar: own,
    captured: own.captured,
    policies: started.policies,
    commandStarted: prompts.commandStarted,
    leave: async () => {
      prompts.close();
      await own.close();
      saved.end();
      return usageOf(own);
    },
  };
}

function openLimitNotes(say: Terminal['err'], terminal: Terminal, saved: SavedDecisions): LimitNotes {
  return new LimitNotes(
    (text) => say(wrapMessages(text, errStyle(terminal).columns), 'info', TRANSIENT),
    saved,
  );
}

function describeRun(
  workload: StandaloneOptions['workload'],
  project: string,
): Pick<StandaloneOptions, 'name' | 'workload' | 'projectOf'> {
  return {
    name: `flyball run of ${workload.agent}`,
    workload,
    // A run may also settle a job that another process started.
    projectOf: ({ pod }) => (pod === workload.pod ? project : undefined),
  };
}

function workloadOf(settings: SidecarSettings, agent: string): StandaloneOptions['workload'] {
  return {
    tenant: settings.namespace,
    agent,
    agents: new Set([agent, ...(settings.agents ?? [])]),
    user: settings.user,
    pod: podName({ pod: settings.pod, port: 0 }),
  };
}

/**
 * Returns the port pairs to try, starting with the requested ports. The second pair replaces any default port with a
 * free one, because another run may be using the default.
 */
function portChoices({
  port,
  healthPort,
}: SidecarSettings): readonly Pick<SidecarSettings, 'port' | 'healthPort'>[] {
  const second = {
    port: port === CALL_PORT ? 0 : port,
    healthPort: healthPort === HEALTH_PORT ? 0 : healthPort,
  };
  return [{ port, healthPort }, second];
}
