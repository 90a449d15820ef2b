// What an operator sees of the calls that the stdio relay denies without asking the sidecar.

import { PassThrough } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Relay } from '../../../sidecar/mcp/stdio/relay.ts';
import { SidecarClient, tooManyCalls } from '../../../sidecar/mcp/stdio/sidecar-client.ts';
import { SILENT } from '../../silent-log.ts';
import { advance, idle, useVirtualTime } from '../../time/virtual-time.ts';
import { readMetric } from '../front-ends/http/books.ts';
import { startGoverned } from '../governed.ts';
import { MAIL_POLICY, toolCall } from '../mcp/sdks/messages.ts';

useVirtualTime();

const REASON = { reason: 'TOO_MANY_CALLS' };

/** Denies every call, which is cheaper than keeping 512 of them open. */
class FullClient extends SidecarClient {
  override async decide() {
    return tooManyCalls();
  }
}

it('counts every denial of a flood, and warns once a minute', async () => {
  const warn = vi.fn();
  const governed = await startGoverned({ policies: MAIL_POLICY, log: { ...SILENT, warn } });
  const client = { from: new PassThrough(), to: new PassThrough().resume() };
  const server = { from: new PassThrough(), to: new PassThrough() };
  const sidecars = [new FullClient(new URL(governed.url), 'db')];
  const ended = new Relay({ client, server, sidecars, warn: () => undefined }).run();
  onTestFinished(async () => {
    server.from.end();
    await ended;
    await governed.close();
  });
  const flood = async (calls: number): Promise<number> => {
    client.from.write(`${toolCall('query')}\n`.repeat(calls));
    await idle();
    return readMetric(governed, 'flyball_capacity_denials_total', REASON);
  };
  const warning = [expect.stringContaining('capacity'), REASON];
  expect([await flood(100), await flood(20)]).toEqual([100, 120]);
  expect(warn.mock.calls).toEqual([warning]);
  await advance(60_000);
  expect(await flood(1)).toBe(121);
  expect(warn.mock.calls).toEqual([warning, warning]);
  expect(await readMetric(governed, 'flyball_decisions_total')).toBe(0);
});
