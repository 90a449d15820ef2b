// The relay for `flyball run --join https://HOST`. It listens on a loopback port and proxies to the gateway, so that
// agents need not handle TLS or tokens. Requests wait while the gateway restarts.

import { unavailable } from '../../../../core/decide/deny.ts';
import type { Clock } from '../../../../lib/runtime/clock.ts';
import { requestProblem } from '../../../../lib/runtime/request-problem.ts';
import { type Accounts, OWNER_ONLY } from '../../../../lib/runtime/sockets/local-peer.ts';
import { sleep } from '../../../../lib/runtime/wait.ts';
import { malformed, randomJitter } from '../../../call/denials.ts';
import { type Fields, fieldValue, withoutFields } from '../../../transport/http1/fields.ts';
import type { Messages } from '../../../transport/http1/request-handler.ts';
import { accountNotAllowed, checkAccount } from '../../http/port-access.ts';
import { listAgentHeaders } from '../boundary/caller-headers.ts';
import { AGENT_HEADERS, denyHop, RELAY_HOST_HEADER } from '../hop.ts';
import { Listener } from '../listener.ts';
import { offer } from '../offer.ts';
import { type BodyRoom, OfferedBody } from '../offered-body.ts';
import { describeFailure, type GatewayLink, type LinkSettings, openGatewayLink } from './gateway-link.ts';

/**
 * How long a request waits for the gateway. This is enough for a gateway configured as in deploy/ to drain and restart,
 * and is below the 300 s timeout of Node's `fetch`.
 */
const MAX_WAIT_MS = 180_000;
const FIRST_PAUSE_MS = 50;
const MAX_PAUSE_MS = 1_000;
const MAX_KEPT_BYTES = 128 * 2 ** 20;

export type RunningRelay = { readonly url: URL; close(): void };

export type RelayOptions = {
  readonly clock: Clock;
  readonly maxWaitMs?: number | undefined;
  /** Who may call with the token, besides the owner. */
  readonly accounts?: Accounts | undefined;
  /** Receives a line for the user. */
  say(sentence: string): void;
};

type RelayContext = {
  readonly link: GatewayLink;
  readonly clock: Clock;
  readonly room: BodyRoom;
  readonly maxWaitMs: number;
  /** Called with the reason why a request is waiting, and with undefined once the gateway has responded. */
  waiting(cause: string | undefined): void;
};

/**
 * Starts the relay to a gateway.
 * @throws Problem (INVALID) if a file cannot be used, or if the gateway is unavailable or rejects the caller.
 */
export async function startRelay(
  gateway: URL,
  settings: LinkSettings,
  { clock, say, maxWaitMs = MAX_WAIT_MS, accounts = OWNER_ONLY }: RelayOptions,
): Promise<RunningRelay> {
  const stopped = new AbortController();
  const link = await openGatewayLink(gateway, settings, { clock, signal: stopped.signal, say });
  let isWaiting = false;
  const waiting = (cause: string | undefined): void => {
    if (isWaiting === (cause !== undefined)) return;
    isWaiting = !isWaiting;
    say(isWaiting ? `calls are waiting for the gateway: ${cause}` : 'the gateway is available again');
  };
  const context = { link, clock, room: { freeBytes: MAX_KEPT_BYTES }, maxWaitMs, waiting };
  const listener = new Listener({
    serve: (messages) =>
      checkAccount(
        messages,
        accounts,
        () => void relay(messages, context).catch(() => messages.response.destroy()),
        () => denyHop(messages, accountNotAllowed()),
      ),
  });
  const port = await listener.listen({ host: '127.0.0.1', port: 0 });
  const close = (): void => {
    stopped.abort();
    listener.close();
    link.close();
  };
  return { url: new URL(`http://127.0.0.1:${port}`), close };
}

/** Returns the headers that tell the gateway what the agent sent, because a proxy on the way may change that. */
function describeRequest(fields: Fields): Fields {
  return [AGENT_HEADERS, listAgentHeaders(fields), RELAY_HOST_HEADER, fieldValue(fields, 'host') ?? ''];
}

function withHost(messages: Messages, host: string): Messages {
  const fields = ['host', host, ...withoutFields(messages.request.fields, ['host'])];
  return { ...messages, request: { ...messages.request, fields } };
}

async function relay(messages: Messages, context: RelayContext): Promise<void> {
  const { link, clock, waiting } = context;
  const { request, connection } = messages;
  // A web page must not be able to make calls with the caller's token.
  const problem = requestProblem(request.fields);
  if (problem !== undefined) return denyHop(messages, malformed(problem));
  const body = new OfferedBody(messages.body, context.room);
  const added = describeRequest(request.fields);
  const offered = withHost(messages, link.host);
  let firstFailureMs: number | undefined;
  try {
    for (let pauseMs = FIRST_PAUSE_MS; connection.isOpen; pauseMs *= 2) {
      const outcome = await offer(offered, {
        dispatcher: link.dispatcher,
        fields: [...link.fields, ...added],
        clock,
        body,
      });
      if (outcome === 'responded') return waiting(undefined);
      if (outcome === 'interrupted' || !connection.isOpen) return;
      const cause = outcome === 'declined' ? 'it is shutting down' : describeFailure(outcome);
      waiting(cause);
      firstFailureMs ??= clock.nowMs();
      if (clock.nowMs() - firstFailureMs >= context.maxWaitMs) {
        const detail = `The gateway at ${link.origin} is unavailable: ${cause}.`;
        return denyHop(messages, unavailable('SHUTTING_DOWN', randomJitter(), detail));
      }
      await sleep(clock, Math.min(pauseMs, MAX_PAUSE_MS));
    }
  } finally {
    body.drop();
  }
}
