// Attributing connections to processes on a real kernel. Each pod is a network namespace whose processes run as
// different users.

import { chmodSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { type Machine, Network } from '../../../faults/network.ts';
import { createFolder } from '../../../folder.ts';
import { type PodProcess, redirect, runOn, startProcess } from './pod.ts';

const [SIDECAR, AGENT, PROXY] = [15_580, 1_000, 1_337];
const [PORT, QUIET_PORT] = [8_000, 8_002];

const state = createFolder();
let network: Network;
let outside: Machine;
let provider: PodProcess;

beforeAll(async () => {
  chmodSync(state.path, 0o777);
  network = new Network();
  outside = network.add();
  provider = await startProcess(outside, 0);
  await provider.do('listen', PORT);
  await provider.do('listen', PORT + 1);
  await provider.do('listenQuietly', QUIET_PORT);
});

afterAll(async () => {
  await provider?.kill();
  network?.remove();
  state.remove();
});

/** Starts a pod and its sidecar. */
async function startPod(upstream = `http://${outside.address}:${PORT}/v1`, machine = network.add()) {
  const start = async (uid: number, role?: 'sidecar'): Promise<PodProcess> => {
    const started = await startProcess(machine, uid, role);
    onTestFinished(started.kill);
    return started;
  };
  const startSidecar = async (): Promise<PodProcess> => {
    const sidecar = await start(SIDECAR, 'sidecar');
    await sidecar.do('watch', upstream, state.path);
    return sidecar;
  };
  return { machine, start, startSidecar, sidecar: await startSidecar() };
}

const sure = (): readonly string[] => [`sure openai ${outside.address}:${PORT}`];

/** Counts closed connections to the provider that the kernel still tracks. */
function countClosed(machine: Machine, port = PORT): number {
  const toProvider = new RegExp(`:${port.toString(16).toUpperCase()} 0[456] `, 'g');
  return runOn(machine, 'cat', '/proc/net/tcp').match(toProvider)?.length ?? 0;
}

describe('bypass detection', () => {
  it.each([
    ['with an open connection', AGENT, 'hold', ''],
    ['with a call that ended before the scan', AGENT, 'visit', ''],
    ['on an IPv6 socket with an IPv4-mapped address', AGENT, 'hold', '::ffff:'],
    ['with the user id of the sidecar', SIDECAR, 'hold', ''],
  ] as const)('detects an agent that bypasses its sidecar %s', async (_, uid, act, prefix) => {
    const { sidecar, start } = await startPod();
    await sidecar.do('hold', outside.address, PORT);
    await (await start(uid)).do(act, prefix + outside.address, PORT);
    expect(await sidecar.do('scan')).toEqual(sure());
  });

  it('detects an agent that bypasses its sidecar over IPv6', async () => {
    const machine = network.add();
    runOn(outside, 'ip', 'addr', 'add', 'fd00:f1::2/64', 'dev', 'eth0', 'nodad');
    runOn(machine, 'ip', 'addr', 'add', 'fd00:f1::3/64', 'dev', 'eth0', 'nodad');
    const { sidecar, start } = await startPod(`http://[fd00:f1:0:0::2]:${PORT}/v1`, machine);
    await sidecar.do('visit', 'fd00:f1::2', PORT);
    expect(await sidecar.do('scan')).toEqual([]);
    await (await start(AGENT)).do('visit', 'fd00:f1::2', PORT);
    expect(await sidecar.do('scan')).toEqual([`sure openai [fd00:f1::2]:${PORT}`]);
  });
});

describe('bypass detection without false positives', () => {
  it("ignores the sidecar's own connections, open or closed", async () => {
    const { sidecar, machine } = await startPod();
    await sidecar.do('hold', outside.address, PORT);
    await sidecar.do('visit', outside.address, PORT, 200);
    expect(await sidecar.do('scan')).toEqual([]);
    expect(countClosed(machine)).toBeGreaterThan(0);
  });

  it('ignores a connection that the sidecar aborted while connecting', async () => {
    const { sidecar, machine } = await startPod(`http://${outside.address}:${QUIET_PORT}/v1`);
    const abandon = () =>
      sidecar.do('abandon', outside.address, QUIET_PORT).then(() => countClosed(machine, QUIET_PORT));
    await expect.poll(abandon, { timeout: 60_000 }).toBeGreaterThan(0);
    expect(await sidecar.do('scan')).toEqual([]);
  });

  it("ignores a previous sidecar's connections, but not the agent's new ones", async () => {
    const { sidecar, startSidecar, start, machine } = await startPod();
    await sidecar.do('visit', outside.address, PORT, 3);
    await sidecar.do('hold', outside.address, PORT);
    await sidecar.kill();
    const next = await startSidecar();
    expect(await next.do('scan')).toEqual([]);
    expect(countClosed(machine)).toBeGreaterThanOrEqual(3);
    await (await start(AGENT)).do('visit', outside.address, PORT, 3);
    expect(await next.do('scan')).toEqual(sure());
  });

  it("ignores other ports on the upstream's host, and attempts that a firewall drops", async () => {
    const { sidecar, start, machine } = await startPod();
    const agent = await start(AGENT);
    await agent.do('hold', outside.address, PORT + 1);
    network.cut(machine, outside);
    await agent.do('attempt', outside.address, PORT);
    expect(await sidecar.do('scan')).toEqual([]);
    expect(runOn(machine, 'cat', '/proc/net/tcp')).toContain(':1F40 02 ');
  });
});

describe('in a service mesh', () => {
  it.each([
    ['of Istio', 15_001, 'visit'],
    ['of Linkerd', 4_140, 'visit'],
    ['of an unknown mesh', 7_777, 'hold'],
  ] as const)('ignores the proxy %s but detects the agent', async (_, port, act) => {
    const { sidecar, start, machine } = await startPod();
    const proxy = await start(PROXY);
    await proxy.do('relay', port, outside.address, PORT);
    redirect(machine, PORT, { uid: PROXY, port });
    await sidecar.do(act, outside.address, PORT);
    await proxy.do('hold', outside.address, PORT);
    await proxy.do('visit', outside.address, PORT);
    expect(await sidecar.do('scan')).toEqual([]);
    await (await start(AGENT)).do('hold', outside.address, PORT);
    expect(await sidecar.do('scan')).toEqual(sure());
  });

  it('ignores connections left by a proxy that has exited', async () => {
    const { sidecar, start } = await startPod();
    const proxy = await start(PROXY);
    await proxy.do('listen', 15_001);
    await proxy.do('hold', outside.address, PORT);
    await sidecar.do('scan');
    await proxy.kill();
    expect(await sidecar.do('scan')).toEqual([]);
  });
});

it('an agent that serves tools to the sidecar inside the pod is not treated as a proxy', async () => {
  const { sidecar, start, machine } = await startPod();
  const agent = await start(AGENT);
  await agent.do('listen', 9_000);
  await sidecar.do('hold', '127.0.0.1', 9_000);
  await sidecar.do('hold', machine.address, 9_000);
  await agent.do('visit', outside.address, PORT);
  expect(await sidecar.do('scan')).toEqual(sure());
});
