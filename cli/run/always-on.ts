// Makes a run obey the user's always-on policies by itself, whether or not the service is running.

import { dirname, join } from 'node:path';
import type { SidecarSettings } from '../../sidecar/settings/settings.ts';
import { isSidecarAt } from '../../sidecar/upstream/forwarding-loop.ts';
import { ALWAYS_ON } from '../always-on/config.ts';
import {
  addMachineVariables,
  inheritedUpstreams,
  readServiceConfig,
  restoreBaseUrls,
} from '../always-on/service.ts';
import type { CaptureMode } from '../capture/capture-setting.ts';
import { userStateFolder } from '../command/state-folder.ts';
import { savesIn } from '../machine/machine.ts';
import { findLocalSidecars, type LocalSidecar } from '../machine/registry.ts';

export type AlwaysOnRun = {
  /** The policies that the run's own sidecar loads. Absent if it cannot, or if the joined sidecar has them. */
  readonly folder?: string;
  /** Replaces the run's settings. */
  readonly settings?: Partial<SidecarSettings>;
  readonly warning?: string;
};

type RunRequest = {
  readonly settings: SidecarSettings & {
    readonly join: URL | undefined;
    readonly capture: CaptureMode | undefined;
  };
  readonly given: ReadonlyMap<string, string>;
};

const SILENCE = `set ${ALWAYS_ON.env}=false if that is intended`;

/**
 * Plans a run under the policies in `folder`. Edits `env` in place, because the sidecar reads its proxy from the
 * process's environment.
 * @throws Problem if the service's settings cannot be read.
 */
export function planAlwaysOn(
  folder: string,
  { settings, given }: RunRequest,
  env: NodeJS.ProcessEnv,
): AlwaysOnRun {
  if (settings.control !== undefined)
    return { warning: `under ${given.get('control')}, the always-on policies do not apply: ${SILENCE}` };
  // A nested run must not charge the captured calls to the same budgets again.
  if (settings.capture !== 'off') env[ALWAYS_ON.env] = 'false';
  const service = readServiceConfig(join(dirname(folder), 'service.env'), env.HOME ?? '');
  addMachineVariables(env, service);
  const inherited: Partial<SidecarSettings> = {
    ...Object.fromEntries(Object.entries(service.settings).filter(([name]) => !given.has(name))),
    // A joined sidecar has its own upstreams.
    upstreams: settings.join ? undefined : mergeMaps(inheritedUpstreams(env, service), settings.upstreams),
    labels: mergeMaps(service.settings.labels, settings.labels),
  };
  if (settings.state !== undefined) {
    // The service's base URLs stay, because only calls through it are then charged to the shared budgets.
    const warning = `under ${given.get('state')}, this run does not share the usage of the always-on policies with your other runs: ${SILENCE}`;
    return { folder, settings: inherited, warning };
  }
  restoreBaseUrls(env, service);
  const joined = settings.join && findSharingSidecar(settings.join, env);
  return joined?.isAlwaysOn ? {} : { folder, settings: inherited };
}

/** Returns the sidecar at `url`, if it has the user's state. */
function findSharingSidecar(url: URL, env: NodeJS.ProcessEnv): LocalSidecar | undefined {
  return findLocalSidecars(env).find(
    (each) => savesIn(each, userStateFolder(env)) && isSidecarAt(url, Number(each.origin.port)),
  );
}

function mergeMaps<Value>(
  defaults: ReadonlyMap<string, Value> | undefined,
  own: ReadonlyMap<string, Value> | undefined,
): ReadonlyMap<string, Value> | undefined {
  return defaults === undefined ? own : new Map([...defaults, ...(own ?? [])]);
}
