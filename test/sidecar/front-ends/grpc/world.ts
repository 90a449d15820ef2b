// A sidecar that serves the gRPC API, and clients of it. Everything is stopped when the test ends.

import { onTestFinished } from 'vitest';
import { CallKind } from '../../../../proto/gen/flyball/v1/call_pb.ts';
import { createFolder } from '../../../folder.ts';
import { type Governed, type GovernedOptions, startGoverned } from '../../governed.ts';
import { LimitsClient } from './limits-client.ts';

export { TOOL } from './tool.ts';

export type Transport = 'tcp' | 'unix';
export const TRANSPORTS: readonly Transport[] = ['tcp', 'unix'];

export type World = Governed & {
  /** The address in the format of FLYBALL_GRPC. */
  readonly target: string;
  readonly client: LimitsClient;
  /** A client with a connection of its own. */
  connect(): LimitsClient;
  /** Returns the decision and its settlement, as `flyball explain` reads them. */
  decision(id: string): Promise<unknown>;
  /** A limit's remaining amount according to `GET /v1/limits`. */
  remaining(limit: string): number | string | undefined;
};

/** A model call with 100 input tokens and at most 50 output tokens. */
export const CHAT = {
  kind: CallKind.LLM,
  model: 'gpt-5-mini',
  inputTokens: 100n,
  maxOutputTokens: 50n,
} as const;

/** Starts a sidecar with these policies. */
export async function startWorld(
  policies: GovernedOptions['policies'],
  options: Partial<GovernedOptions> = {},
  transport: Transport = 'tcp',
): Promise<World> {
  const folder = createFolder({});
  const listen = transport === 'tcp' ? { grpcPort: 0 } : { grpcSocket: folder.pathOf('flyball.sock') };
  const governed = await startGoverned({
    policies,
    ...options,
    settings: { ...listen, ...options.settings },
  });
  const clients: LimitsClient[] = [];
  const target = governed.sidecar.grpcTarget ?? '';
  const connect = (): LimitsClient => {
    const client = new LimitsClient(target);
    clients.push(client);
    return client;
  };
  onTestFinished(async () => {
    for (const client of clients) client.close();
    await governed.close();
    folder.remove();
  });
  return {
    ...governed,
    target,
    client: connect(),
    connect,
    decision: async (id) => (await fetch(`${governed.url}/v1/decisions/${id}`)).json(),
    remaining: (name) =>
      governed.sidecar
        .limits({ agent: undefined, verifiedUser: undefined, user: undefined, session: undefined })
        .limits.find(({ limit }) => limit === name)?.remaining,
  };
}
