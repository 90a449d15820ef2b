// The link between a cluster and the replicas of a hub, over TLS on loopback.

import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { create } from '@bufbuild/protobuf';
import { Server, ServerCredentials, status } from '@grpc/grpc-js';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type ChunkReport, type Draw, MAX_CHUNKS } from '../../../core/lease/protocol/chunk-messages.ts';
import type { LogFields } from '../../../lib/runtime/log.ts';
import { addService } from '../../../lib/wire/service-definition.ts';
import { HubLink } from '../../../operator/clusters/hub-link.ts';
import { HUB_SETTINGS } from '../../../operator/clusters/hub-settings.ts';
import {
  ControlService,
  DrawResponseSchema,
  SyncStopsResponseSchema,
} from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { type Authority, createAuthority } from '../../certificate.ts';
import { createFolder } from '../../folder.ts';
import { startSilentServer } from '../../lib/runtime/silent-server.ts';
import { policyOf } from '../../sidecar/governed.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, settled, useVirtualTime } from '../../time/virtual-time.ts';
import { ControlWorld, type WorldReplica } from '../control-world.ts';
import { writeHubTls } from './hub-files.ts';

const clock = useVirtualTime();

const POLICY = policyOf([
  '{name: all, unit: Requests, budget: {limit: 9, period: Total, scope: AllClusters}}',
]);
const EMPTY: Draw = { shard: 0, session: '', isComplete: false, chunks: [] };
const REPORT: ChunkReport = {
  name: { ruleId: 'other', kind: 'key', key: [], payer: '' },
  holder: 'first',
  periodEndMs: 1,
  leasedTotal: 0,
  returned: 0,
  most: 0,
  level: 0,
  debt: 0,
  wanted: 5,
  lacking: 1,
};

const world = new ControlWorld();
const folder = createFolder();
let authority: Authority;
let hub: WorldReplica;

async function startHub(to: ControlWorld, clusters: readonly string[] | undefined): Promise<WorldReplica> {
  const { certFile: tlsCert, keyFile: tlsKey } = await authority.issue('hub');
  return to.start(POLICY, { settings: { clusters, tlsCert, tlsKey, tlsCa: authority.certFile } });
}

beforeAll(async () => {
  authority = await createAuthority();
  hub = await startHub(world, ['eu']);
  await idle();
});

afterAll(async () => {
  await world.close();
  authority.remove();
  folder.remove();
});

async function openLink(cluster: string, { address }: Pick<WorldReplica, 'address'>, signer = authority) {
  const warnings: string[] = [];
  const warn = (message: string, fields?: LogFields): void =>
    void warnings.push(`${message}: ${fields?.problem ?? fields?.limit}`);
  const hubTls = await writeHubTls(folder, cluster, signer, authority);
  const link = await HubLink.open(
    { hubUrl: new URL(`https://${address}`), hubTls },
    { ...SILENT, warn },
    clock,
  );
  onTestFinished(() => link?.close());
  const draw = (changes: Partial<Draw> = {}) => link?.draw({ ...EMPTY, ...changes });
  /** Sends a lease request, which must log a warning with this text. */
  const expectWarning = async (text: string, changes?: Partial<Draw>): Promise<void> => {
    await draw(changes);
    expect(warnings.join()).toContain(text);
  };
  return { link, draw, warnings, expectWarning };
}

it("follows a hub replica's redirect to the shard's owner", async () => {
  const own = new ControlWorld();
  onTestFinished(() => own.close());
  const [first, second] = [await startHub(own, ['eu']), await startHub(own, ['eu'])];
  await advance(7_000);
  expect([...second.state.shards.values()]).toContain('serving');
  const [shard = 0] = second.state.shards.keys();
  const { draw } = await openLink('eu', first);
  await idle();
  expect(await draw({ shard })).toMatchObject({ chunks: [] });
  await second.close();
  // This request still goes to the old owner.
  await draw({ shard });
  await settled();
  expect(await draw({ shard })).toMatchObject({ chunks: [] });
});

it('closing the link closes the connection to a hub that has not responded', async () => {
  const silent = await startSilentServer();
  const { link, draw } = await openLink('eu', { address: `127.0.0.1:${silent.port}` });
  const reply = draw();
  await silent.received;
  link?.close();
  await silent.disconnected;
  expect(await reply).toBeUndefined();
});

it('a budget that is unknown to the hub is logged once', async () => {
  const { draw, warnings, expectWarning } = await openLink('eu', hub);
  await expectWarning('budget not found on the hub', { chunks: [REPORT] });
  await draw({ chunks: [REPORT] });
  expect(warnings.filter((text) => text.includes('budget not found'))).toHaveLength(1);
});

it('serves a maximum-size lease request with long names', async () => {
  const { draw } = await openLink('eu', hub);
  const chunks = Array(MAX_CHUNKS).fill({ ...REPORT, name: { ...REPORT.name, key: ['語'.repeat(2_000)] } });
  await idle();
  expect((await draw({ chunks }))?.chunks.length).toBe(MAX_CHUNKS);
});

it.each([
  ['chunks.wanted must be an integer', { wanted: 0.5 }],
  ['chunks.returned must not exceed', { returned: 1 }],
  ['chunks.name is not a valid bucket name', { name: { ...REPORT.name, payer: 'x'.repeat(20_000) } }],
])('rejects an invalid lease request: %s', async (text, change) => {
  await (await openLink('eu', hub)).expectWarning(text, { chunks: [{ ...REPORT, ...change }] });
});

it("a certificate from another CA is rejected, even if it has a known cluster's name", async () => {
  const other = await createAuthority();
  onTestFinished(() => other.remove());
  const { draw, expectWarning } = await openLink('eu', hub, other);
  await expectWarning("each side trusts the other's CA");
  expect(await draw()).toBeUndefined();
});

it('a renewed certificate is used without a restart', async () => {
  const other = await createAuthority();
  onTestFinished(() => other.remove());
  const { draw } = await openLink('eu', hub, other);
  expect(await draw()).toBeUndefined();
  await writeHubTls(folder, 'eu', authority);
  await settled();
  expect(await draw()).toBeDefined();
});

it('leases nothing from a hub that is too old to send stops, until it is upgraded', async () => {
  let isOld = true;
  const server = new Server();
  onTestFinished(() => server.forceShutdown());
  addService(server, ControlService, {
    connect: (call) => call.end(),
    draw: (_, respond) => respond(null, create(DrawResponseSchema)),
    syncStops: (_, respond) =>
      isOld ? respond({ code: status.UNIMPLEMENTED }) : respond(null, create(SyncStopsResponseSchema)),
  });
  const { certFile, keyFile } = await authority.issue('hub');
  const pair = { cert_chain: readFileSync(certFile), private_key: readFileSync(keyFile) };
  const port = await promisify(server.bindAsync).call(
    server,
    '127.0.0.1:0',
    ServerCredentials.createSsl(null, [pair]),
  );
  const { link, draw, warnings } = await openLink('eu', { address: `127.0.0.1:${port}` });
  const poll = async () => {
    await link?.syncStops({ copies: [], pending: [], isSaved: true });
    return draw();
  };
  expect(await poll()).toBeUndefined();
  await advance(10_000);
  expect(await poll()).toBeUndefined();
  const step = expect.stringContaining('older than version 0.7: upgrade it');
  expect([link?.state.outage?.problem, warnings]).toEqual([step, [step, step]]);
  isOld = false;
  expect(await poll()).toBeDefined();
  expect(link?.state.outage).toBeUndefined();
});

it('reports when the control plane is not a hub', async () => {
  const own = new ControlWorld();
  onTestFinished(() => own.close());
  await (await openLink('eu', await startHub(own, undefined))).expectWarning('start it with --clusters');
});

it.each([
  ['--clusters requires --tls-ca', { clusters: ['eu'] }],
  [
    '--hub (as https://HOST:PORT) and --hub-tls must be used together',
    { hubUrl: new URL('https://127.0.0.1:1') },
  ],
  ['as https://', { hubUrl: new URL('http://127.0.0.1:1'), hubTls: folder.path }],
  ['failed to read', { hubUrl: new URL('https://127.0.0.1:1'), hubTls: folder.pathOf('none') }],
])('a replica does not start with invalid settings: %s', async (text, settings) => {
  await expect(new ControlWorld().start(POLICY, { settings })).rejects.toThrow(text);
});

it('--clusters accepts only unique, non-empty names', () => {
  const { parse } = HUB_SETTINGS.clusters.parser;
  expect(parse('eu, us,eu')).toEqual({ kind: 'valid', value: ['eu', 'us'] });
  expect(parse('eu,').kind).toBe('invalid');
});
