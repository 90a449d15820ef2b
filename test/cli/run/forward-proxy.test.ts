// `flyball run --join --forward-proxy`.

import { expect, it } from 'vitest';
import type { CommandSidecarOptions } from '../../../cli/run/command-sidecar.ts';
import { connectSidecar } from '../../../cli/run/connect-sidecar.ts';
import { defaultSettings } from '../../sidecar/defaults.ts';
import { type ProxyWorld, startProxy } from '../../sidecar/front-ends/forward-proxy/world.ts';
import { policyOf } from '../../sidecar/governed.ts';

const POLICY = policyOf(['{name: all, unit: Requests, rates: [{limit: 9, window: 1m}]}']);

function joinWith({ url, provider }: ProxyWorld) {
  const env = {
    OPENAI_BASE_URL: provider.openaiBaseUrl,
    ANTHROPIC_BASE_URL: provider.anthropicBaseUrl,
    GOOGLE_GEMINI_BASE_URL: provider.geminiBaseUrl,
  };
  const settings = { ...defaultSettings(), join: new URL(url), forwardProxy: true };
  // Joining reads no other fields.
  return connectSidecar(
    { settings, terminal: { env }, version: '0.0.0' } as unknown as CommandSidecarOptions,
    'coder',
  );
}

it('gives the command a proxy URL that attributes calls to its agent and run', async () => {
  const world = await startProxy(POLICY);
  const governor = await joinWith(world);
  if (governor.kind === 'none') throw new Error(governor.problems.join());
  const { username, password } = new URL(governor.proxy ?? '');
  const login = { 'proxy-authorization': `Basic ${btoa(`${username}:${password}`)}` };
  const { headers } = await world.ask('http://a.test/', { headers: login });
  await governor.leave();
  expect(governor.url).toContain(`/run/${password}/@coder`);
  expect(world.sidecar.decision(String(headers['flyball-decision']))).toMatchObject({
    decision: { agent: 'coder', session: password },
  });
});

it('does not join a sidecar that is not a forward proxy', async () => {
  const world = await startProxy(POLICY, { settings: { forwardProxy: false } });
  expect(await joinWith(world)).toMatchObject({
    problems: [expect.stringContaining('is not a forward proxy')],
  });
});
