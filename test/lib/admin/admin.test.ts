// Checks that the client and the server of each admin route are compatible.

import { expect, it, onTestFinished } from 'vitest';
import type { ApproverVerdict } from '../../../core/approvals/approval.ts';
import type { StopAction } from '../../../core/stops/stop-action.ts';
import { adminRoutes } from '../../../lib/admin/admin.ts';
import { adminClient } from '../../../lib/admin/client.ts';
import { createClock } from '../../../lib/runtime/clock.ts';
import { createHealthServer, type PrivateRoutes } from '../../../lib/runtime/health-server.ts';

const STOP: StopAction = {
  kind: 'stop',
  target: { agent: 'a' },
  by: 'ann',
  atMs: 1_000,
  untilMs: 9_000,
  reason: 'loops',
};

async function serve(routes: PrivateRoutes): Promise<URL> {
  const server = await createHealthServer({
    host: '127.0.0.1',
    port: 0,
    readiness: () => [],
    scrape: async () => '',
    clock: createClock(),
    onError: () => undefined,
    ...routes,
  });
  onTestFinished(() => server.close(0));
  return new URL(`http://127.0.0.1:${server.port}`);
}

it('admin requests and responses round-trip between the client and the routes', async () => {
  const stops: StopAction[] = [];
  const answers: ApproverVerdict[] = [];
  const routes = adminRoutes({
    stops: async () => stops,
    stop: async (act) => {
      stops.push(act);
      return { outcome: 'done', unsaved: true };
    },
    answer: async (answer) => {
      answers.push(answer);
      return { outcome: 'failed', problem: 'no room' };
    },
  });
  const client = adminClient(await serve(routes));
  expect(await client.stop(STOP)).toEqual({ outcome: 'done', unsaved: true });
  expect(await client.stops()).toEqual([STOP]);
  const sent = [true, false].map((isYes) => ({ id: 'x&y', isYes, by: 'ann', amount: '5.00' }));
  for (const answer of sent)
    expect(await client.answer(answer)).toEqual({ outcome: 'failed', problem: 'no room' });
  expect(answers).toEqual(sent);
});

it('an invalid request is rejected before any action runs', async () => {
  const { actions } = adminRoutes({ stop: () => Promise.reject(new Error('reached')) });
  expect(await actions?.['/v1/stop']?.(new URLSearchParams({ act: '{' }))).toEqual({ outcome: 'invalid' });
});

it('registers no route for an action that is not implemented or is excluded', () => {
  const none = async () => [];
  const { views = {}, actions } = adminRoutes({ stops: none, approvals: none }, ['approvals']);
  expect([Object.keys(views), actions]).toEqual([['/v1/stops'], {}]);
});
