import { rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { createFolder, type Folder } from '../../folder.ts';
import { middayZone } from '../../midday-zone.ts';
import { policyOf } from '../governed.ts';
import { type SidecarProcess, startSidecarProcess } from '../sidecar-process.ts';

const BYTES = 256 * 1_024;
const POLICIES = policyOf([
  `{name: month, match: {tools: [paid]}, unit: Requests, budget: {limit: 640, period: Month, timeZone: ${middayZone()}}}`,
  '{name: minute, match: {tools: [free]}, unit: Requests, rates: [{limit: 640, window: 1m}]}',
]);

const upstream = createServer((_, response) => response.end('ok'));
let folder: Folder;
let sidecar: SidecarProcess;

beforeEach(async () => {
  folder = createFolder();
  await new Promise<void>((resolve) => upstream.listen(0, '127.0.0.1', resolve));
  const { port } = upstream.address() as AddressInfo; // A TCP server's address is an AddressInfo.
  sidecar = await startSidecarProcess(
    POLICIES,
    { tool: `http://127.0.0.1:${port}` },
    { state: `${folder.path}/state` },
    { disk: { path: folder.path, bytes: BYTES } },
  );
});

afterEach(async () => {
  await sidecar.close();
  upstream.closeAllConnections();
  await new Promise<void>((resolve) => upstream.close(() => resolve()));
  folder.remove();
});

/** Returns the filler file's path in the process's mount namespace. */
function fillerPath(): string {
  return `/proc/${sidecar.pid}/root${folder.path}/filler`;
}

async function fillDisk(): Promise<void> {
  await expect(writeFile(fillerPath(), Buffer.alloc(2 * BYTES))).rejects.toThrow('ENOSPC');
}

async function call(tool: string): Promise<{ readonly status: number; readonly text: string }> {
  const response = await fetch(`${sidecar.url}/upstream/tool/${tool}`);
  return { status: response.status, text: await response.text() };
}

describe('with a full disk, the sidecar', () => {
  it('denies only the calls under a saved limit, until space is free', async () => {
    expect((await call('paid')).status).toBe(200);
    await fillDisk();
    // The last block of the log may still have room.
    let admitted = 1;
    let answer = await call('paid');
    for (; answer.status === 200; admitted++) answer = await call('paid');
    expect(admitted).toBeLessThanOrEqual(640 / 64);
    expect(answer.status).toBe(503);
    expect(JSON.parse(answer.text)).toMatchObject({
      flyball: { class: 'UNAVAILABLE', reason: 'STATE_NOT_SAVED', executed: false },
    });
    expect(await sidecar.readiness()).toContain(
      'Failed to load or save usage: calls under a budget, a slow rate or an always-on limit are denied.',
    );
    expect(await sidecar.metrics()).toMatch(/flyball_state_write_failures_total [1-9]/);
    for (let i = 0; i < 20; i++) expect((await call('free')).status).toBe(200);

    await rm(fillerPath());
    expect((await call('paid')).status).toBe(200);
    expect(await sidecar.readiness()).toContain('Usage is being saved.');
  });
});
