// A hub of version 0.6, its cluster `eu`, and a sidecar of that cluster. `etcd.jsonl` has every key of their etcd, below
// the prefixes /hub/ and /eu/.

import { describe, expect, it, onTestFinished } from 'vitest';
import { findFreePort } from '../../../examples/processes/free-port.ts';
import { call as callTool, inTurn } from '../../../examples/provider/script/script.ts';
import { createAuthority } from '../../certificate.ts';
import { actionOf } from '../../core/stops/actions.ts';
import { writeHubTls } from '../../operator/clusters/hub-files.ts';
import { ControlWorld, type StartOptions, type WorldReplica } from '../../operator/control-world.ts';
import { call, startControlled } from '../../sidecar/control/controlled.ts';
import type { GovernedOptions } from '../../sidecar/governed.ts';
import { ask, PLAIN } from '../../sidecar/steps/model-tools/forms.ts';
import { folderOf } from '../../temporary-folder.ts';
import { settled, useVirtualTime } from '../../time/virtual-time.ts';
import { createLoaders, type Load, urlOf } from '../released-control.ts';
import { copyState, EXPECTED, OPENED_MS, readJson, readSample } from './sample.ts';

useVirtualTime(OPENED_MS);

const { hubStops, euStops, metrics, usage } = EXPECTED.clusters;
const { loadEtcd, loadBackup } = createLoaders(readSample);

/** Returns a function that starts the hub or the cluster on its data, with new certificates. */
async function prepare(load: Load): Promise<(name: 'hub' | 'eu') => Promise<WorldReplica>> {
  const authority = await createAuthority();
  onTestFinished(() => authority.remove());
  const listen = { host: '127.0.0.1', port: await findFreePort() };
  const { certFile: tlsCert, keyFile: tlsKey } = await authority.issue('hub');
  const settings: Record<string, StartOptions['settings']> = {
    hub: { clusters: ['eu'], listen, tlsCert, tlsKey, tlsCa: authority.certFile },
    eu: {
      hubUrl: new URL(`https://127.0.0.1:${listen.port}`),
      hubTls: await writeHubTls(folderOf(), 'eu', authority),
    },
  };
  return async (name) => {
    const world = new ControlWorld();
    onTestFinished(() => world.close());
    await load(world, name);
    const replica = await world.start(readSample('company.yaml'), { settings: { ...settings[name] } });
    await settled();
    return replica;
  };
}

const stopsAt = (replica: WorldReplica) => readJson(`stops --control ${urlOf(replica)}`);

/** Returns the status of one call by each of three agents. The hub has lifted its stop of the last. */
async function statusesAt(address: string, options: () => Partial<GovernedOptions> = () => ({})) {
  const statuses: Record<string, number> = {};
  for (const agent of ['researcher', 'crawler', 'intern']) {
    const sidecar = await startControlled([address], { ...options(), workload: { agent, pod: agent } });
    statuses[agent] = (await call(sidecar)).status;
  }
  return statuses;
}

describe.each([
  ['etcd', loadEtcd],
  ['backups', loadBackup],
])('from %s', (_, load) => {
  it("all stops hold while the hub is down, and a resume at the hub lifts only the hub's", async () => {
    const start = await prepare(load);
    const eu = await start('eu');
    expect(await stopsAt(eu)).toMatchObject(euStops);
    expect(await statusesAt(eu.address)).toEqual({ researcher: 403, crawler: 403, intern: 200 });

    const hub = await start('hub');
    expect([await stopsAt(hub), await stopsAt(eu)]).toMatchObject([hubStops, euStops]);
    for (const agent of ['researcher', 'crawler'])
      expect(await hub.admin.stop(actionOf({ agent }, { kind: 'resume' }))).toEqual({
        outcome: 'done',
        unconfirmed: [],
      });
    await settled();
    expect(await stopsAt(eu)).toMatchObject(euStops.slice(2));
    expect(await statusesAt(eu.address)).toEqual({ researcher: 403, crawler: 200, intern: 200 });
  });

  it('the usage history is unchanged', async () => {
    const eu = await (await prepare(load))('eu');
    expect(await readJson(`usage --period 2027 --by agent --control ${urlOf(eu)}`)).toMatchObject(usage);
  });
});

it('the usage metrics keep their series and totals', async () => {
  const eu = await (await prepare(loadEtcd))('eu');
  const lines = (await (await fetch(`${urlOf(eu)}/metrics`)).text()).split('\n');
  expect(metrics.filter((series) => !lines.includes(series))).toEqual([]);
});

describe('a sidecar that reaches no replica', () => {
  const onSample = () => ({ settings: { state: copyState('sidecar-state').state } });

  it('enforces its saved stops', async () => {
    const statuses = await statusesAt(`127.0.0.1:${await findFreePort()}`, onSample);
    expect(statuses).toEqual({ researcher: 403, crawler: 403, intern: 200 });
  });

  it('lets a tool write only to the known domain of its saved policy', async () => {
    const sendTo = (to: string) => [callTool('send_message', { to })];
    const sidecar = await startControlled([`127.0.0.1:${await findFreePort()}`], {
      ...onSample(),
      provider: { script: inTurn(sendTo('ann@example.com'), sendTo('ann@example.org')) },
    });
    expect(await ask(sidecar, PLAIN.chat)).toContain('"tool_calls":');
    expect(await ask(sidecar, PLAIN.chat)).toContain('The tool send_message was not run');
  });
});
