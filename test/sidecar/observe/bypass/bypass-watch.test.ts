// Tests the bypass watcher with fake socket tables and a virtual clock.

import { writeFileSync } from 'node:fs';
import { expect, it, onTestFinished } from 'vitest';
import { createTelemetry } from '../../../../lib/runtime/telemetry.ts';
import type { PodTraffic } from '../../../../lib/wire/pod-traffic.ts';
import { createMetrics } from '../../../../sidecar/call/metrics.ts';
import { BypassWatch } from '../../../../sidecar/observe/bypass/bypass-watch.ts';
import { OwnConnections } from '../../../../sidecar/observe/bypass/own-connections.ts';
import { TrafficRecord } from '../../../../sidecar/observe/bypass/traffic-record.ts';
import { createFolder } from '../../../folder.ts';
import { SILENT } from '../../../silent-log.ts';
import { VirtualClock } from '../../../time/virtual-clock.ts';

const HEAD =
  '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n';

function row(localPort: number, remote: string, state: string, uid: number): string {
  const inode = state === '06' ? 0 : localPort;
  const port = localPort.toString(16).toUpperCase().padStart(4, '0');
  return `   0: 0200000A:${port} ${remote} ${state} 00000000:00000000 00:00000000 00000000 ${uid}        0 ${inode} 1 0000000000000000 100 0 0 10 0\n`;
}

/** 10.0.0.9:8000 and another host, in the hex format of the socket table. */
const [UPSTREAM, OTHER] = ['0900000A:1F40', '0800000A:1F40'];
const LISTENER = row(15_582, '00000000:0000', '0A', 15_580);
const AGENT = row(40_000, UPSTREAM, '01', 1_000);
const PAST = { upstream: 'openai', address: '10.0.0.9:8000' };

function createPod(files: Readonly<Record<string, string>> = {}, upstream = 'openai') {
  const folder = createFolder(files);
  onTestFinished(folder.remove);
  const pod = {
    clock: new VirtualClock(1_000),
    hasCalled: false,
    excused: [] as string[],
    warnings: [] as string[],
    list: (...rows: readonly string[]) => writeFileSync(folder.pathOf('tcp'), HEAD + rows.join('')),
    async startSidecar(proxyPorts: readonly number[] = []) {
      const { clock } = pod;
      const log = { ...SILENT, warn: (message: string) => void pod.warnings.push(message) };
      const [own, telemetry] = [new OwnConnections(clock), createTelemetry(clock)];
      const destinations = [
        { upstream, host: '10.0.0.9', port: 8_000, isAlone: true, networks: ['10.0.1.0/24'] },
      ];
      let reported: PodTraffic | undefined;
      const watch = new BypassWatch({
        folder: folder.path,
        own,
        ownPort: 15_582,
        clock,
        log,
        metrics: createMetrics(telemetry),
        routes: { destinations, proxyPorts },
        record: await TrafficRecord.open(folder.path, clock, log),
        callers: () => ({ hasCalled: pod.hasCalled, excused: pod.excused }),
        report: (traffic) => {
          reported = traffic;
        },
      });
      onTestFinished(() => watch.close().then(() => own.close()));
      const scan = () => watch.scan().then(() => reported);
      return { scan, close: () => watch.close(), metrics: () => telemetry.scrape() };
    },
  };
  return pod;
}

it('a detected bypass is logged once, and clears ten minutes after its last connection', async () => {
  const pod = createPod();
  const { scan, metrics } = await pod.startSidecar();
  pod.list(LISTENER, AGENT);
  const first = await scan();
  pod.clock.skip(300_000);
  expect([first?.past, await scan()]).toEqual([PAST, first]);
  pod.list(LISTENER);
  pod.clock.skip(599_999);
  expect(await scan()).toEqual(first);
  expect(await metrics()).toMatch(/^flyball_past_sidecar\{upstream="openai",certainty="sure"\} 1$/m);
  pod.clock.skip(1);
  expect(await scan()).toEqual({ changedAtMs: pod.clock.wallMs(), unusedSinceMs: 1_000 });
  expect(await metrics()).not.toMatch(/^flyball_past_sidecar\{.* 1$/m);
  expect(pod.warnings).toEqual([expect.stringMatching(/^calls are bypassing the sidecar/)]);
});

it('the warning about an upstream that may be a database says that capture does not help there', async () => {
  const pod = createPod({}, 'orders-db');
  const { scan } = await pod.startSidecar();
  pod.list(LISTENER, AGENT);
  await scan();
  expect(pod.warnings).toEqual([expect.stringContaining('otherwise remove orders-db from the annotation')]);
});

it('detected bypasses and the first call persist across restarts of the sidecar', async () => {
  const pod = createPod();
  const first = await pod.startSidecar();
  pod.list(LISTENER, AGENT);
  await first.scan();
  pod.hasCalled = true;
  await first.close();
  pod.hasCalled = false;
  pod.list(LISTENER);
  expect(await (await pod.startSidecar()).scan()).toEqual({ changedAtMs: 1_002, past: PAST });
});

it("for a known client, a connection to a provider is a possible bypass, and a connection to the pod's upstream is a definite one", async () => {
  const pod = createPod();
  const { scan } = await pod.startSidecar();
  const atProvider = { upstream: 'openai', address: '10.0.1.9:8000' };
  pod.list(LISTENER, row(40_001, '0901000A:1F40', '01', 1_000));
  expect((await scan())?.past).toEqual(atProvider);
  pod.excused = ['openai'];
  expect(await scan()).toEqual({ changedAtMs: 1_002, unusedSinceMs: 1_000, mayGoPast: atProvider });
  pod.list(LISTENER, AGENT);
  expect((await scan())?.past).toEqual(PAST);
});

it('starts fresh if the saved file is corrupt', async () => {
  const pod = createPod({ 'pod-traffic.json': '{"format":1,"sightings":7' });
  pod.list(LISTENER);
  expect(await (await pod.startSidecar()).scan()).toEqual({ changedAtMs: 1_000, unusedSinceMs: 1_000 });
});

it.each([
  ['the socket table is missing', undefined],
  ["the socket table lacks the sidecar's own sockets", [AGENT]],
])('logs once that detection is unavailable when %s', async (_, rows) => {
  const pod = createPod();
  if (rows !== undefined) pod.list(...rows);
  const { scan, metrics } = await pod.startSidecar();
  await scan();
  expect((await scan())?.past).toBeUndefined();
  expect(pod.warnings).toEqual([expect.stringMatching(/failed to list the pod's connections/)]);
  expect(await metrics()).toMatch(/^flyball_pod_sockets_visible 0$/m);
});

it('ignores connections made by a gateway in the pod', async () => {
  const pod = createPod();
  pod.list(LISTENER, row(4_000, '00000000:0000', '0A', 1_000), AGENT);
  expect((await (await pod.startSidecar([4_000])).scan())?.past).toBeUndefined();
});

it('attributes a closed connection to the previous sidecar only while the connection remains in the socket table', async () => {
  const pod = createPod();
  const closed = row(40_000, UPSTREAM, '06', 0);
  const { scan } = await pod.startSidecar();
  pod.list(LISTENER, closed);
  for (const afterMs of [0, 170_000, 170_000, 170_000]) {
    pod.clock.skip(afterMs);
    expect((await scan())?.past).toBeUndefined();
  }
  pod.list(LISTENER);
  pod.clock.skip(180_001);
  await scan();
  pod.list(LISTENER, closed);
  expect((await scan())?.past).toEqual(PAST);
});

it('finds one connection among 50,000 without blocking the event loop', async () => {
  const pod = createPod();
  const others = Array.from({ length: 50_000 }, (_, at) => row(1_024 + at, OTHER, '01', 1_000));
  pod.list(LISTENER, others.join(''), AGENT);
  const { scan } = await pod.startSidecar();
  let turns = 0;
  let turn = setImmediate(function count() {
    turns += 1;
    turn = setImmediate(count);
  });
  expect((await scan())?.past).toEqual(PAST);
  clearImmediate(turn);
  expect(turns).toBeGreaterThan(100);
});
