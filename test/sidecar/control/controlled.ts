// Sidecars with a control plane, and calls through them. Everything is stopped when the test ends.

import { onTestFinished } from 'vitest';
import { CallerTotals } from '../../../sidecar/front-ends/gateway/callers/caller-totals.ts';
import { Listener } from '../../../sidecar/front-ends/gateway/listener.ts';
import type { Boundary } from '../../../sidecar/front-ends/http/boundary.ts';
import { AgentRoster } from '../../../sidecar/identity/agent-roster.ts';
import type { SidecarParts } from '../../../sidecar/start/sidecar-parts.ts';
import type { GatewayKeys } from '../../../sidecar/state/gateway-keys.ts';
import { fieldValue } from '../../../sidecar/transport/http1/fields.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../governed.ts';
import { ScriptedControl } from './scripted-control.ts';

/** Starts a scripted control plane. */
export async function startScripted(policies: string, name?: string): Promise<ScriptedControl> {
  const control = await ScriptedControl.start(policies, name);
  onTestFinished(() => control.close());
  return control;
}

/** Starts a sidecar with these initial replica addresses (HOST:PORT). */
export async function startControlled(
  addresses: readonly string[],
  options: Partial<GovernedOptions> = {},
): Promise<Governed> {
  const control = { addresses, isEncrypted: false };
  const governed = await startGoverned({
    policies: undefined,
    ...options,
    settings: { control, ...options.settings },
  });
  onTestFinished(() => governed.close());
  return governed;
}

/** The parts that make a sidecar follow a gateway's key records, without a port for callers. */
export function gatewayPartsOf(keys: GatewayKeys): NonNullable<SidecarParts['gateway']> {
  return {
    keys,
    totals: new CallerTotals(),
    roster: new AgentRoster(undefined),
    shareRecords: () => undefined,
    readiness: () => ({ name: 'peers', ok: true, detail: '' }),
    drain: async () => undefined,
  };
}

/** Opens a port in place of a gateway's own, which takes each caller's name from `flyball-user` without a token. */
export async function openCallerPort({ sidecar }: Governed): Promise<Pick<Governed, 'openaiBaseUrl'>> {
  const boundary: Boundary = { cross: ({ pass, messages, target }) => pass(messages, target) };
  const listener = new Listener({
    serve: (messages) => {
      const user = fieldValue(messages.request.fields, 'flyball-user') ?? '';
      const authenticated = { user, claims: {}, tokenPlaces: [], address: undefined };
      sidecar.requestPath.serveAuthenticated(
        { ...messages, request: { ...messages.request, authenticated } },
        boundary,
      );
    },
  });
  onTestFinished(() => listener.close());
  return {
    openaiBaseUrl: `http://127.0.0.1:${await listener.listen({ host: '127.0.0.1', port: 0 })}/openai/v1`,
  };
}

/** Makes one call and returns the response, with its body read. */
export async function call(
  { openaiBaseUrl }: Pick<Governed, 'openaiBaseUrl'>,
  headers: Record<string, string> = {},
) {
  const response = await fetch(`${openaiBaseUrl}/models`, { headers });
  return { status: response.status, headers: response.headers, body: await response.text() };
}

/** Makes `count` concurrent calls and returns their sorted statuses. */
export async function callMany(sidecar: Governed, count: number): Promise<number[]> {
  const answers = await Promise.all(Array.from({ length: count }, () => call(sidecar)));
  return answers.map(({ status }) => status).sort();
}

/** The status of `/readyz`, and its messages by name. */
export async function readiness({ sidecar }: Governed) {
  const response = await fetch(`http://127.0.0.1:${sidecar.healthPort}/readyz`);
  const lines = (await response.text()).trimEnd().split('\n');
  const checks = lines.map((line) => JSON.parse(line) as { name: string; detail: string });
  return {
    status: response.status,
    details: Object.fromEntries(checks.map(({ name, detail }) => [name, detail])),
  };
}
