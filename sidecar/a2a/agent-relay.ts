// Relays an allowed A2A request to the called agent. It adds the delegation to a message, reads task updates from the
// response, and keeps the message's call open while its task is active. Bodies are forwarded unchanged.

import type { Call } from '../../core/call/call.ts';
import type { Delegation, Payer } from '../../core/call/delegation.ts';
import { hashString } from '../../core/common/hash-string.ts';
import { unavailable } from '../../core/decide/deny.ts';
import type { Denial } from '../../core/denial/denial.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import type { Governor } from '../call/governor.ts';
import { NO_FACTS } from '../front-ends/http/caller.ts';
import type { CallRelay, ForwardedCall, ForwardedEnd } from '../front-ends/http/forwarded-call.ts';
import type { ToolHead } from '../front-ends/http/tool-protocol.ts';
import { taskCallerOf } from '../tasks/task-caller.ts';
import {
  type OutgoingRequest,
  type ResponseHandler,
  sendAfter,
  type Transfer,
} from '../transport/http1/dispatcher.ts';
import { fieldValue, withoutFields } from '../transport/http1/fields.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { Delegations, OpenDelegation } from './delegations.ts';
import { RemoteAgent, type RemoteTasks } from './remote-task.ts';
import { type A2aRequest, ENDPOINTS, toEndpoint } from './request.ts';
import { type A2aUpdate, isActive, isTerminal, UpdateReader } from './response.ts';

const NOT_STORED =
  'The message was not forwarded, because the control plane could not record which agent pays for it.';

export type RelayContext = {
  readonly clock: Clock;
  readonly governor: Governor;
  readonly delegations: Delegations;
  readonly remoteTasks: RemoteTasks;
};

/** An allowed request. */
type RelayedRequest = {
  readonly a2a: A2aRequest;
  readonly upstream: Upstream;
  /**
   * The caller's two identities: first the one used in its own model calls, then the one used to send this message. Set
   * only if the request is a message.
   */
  readonly callers: readonly [Call, Call] | undefined;
  readonly isRevoked?: (() => boolean) | undefined;
};

/**
 * Returns a relay if the request is a message or refers to a single task, and undefined otherwise. `call` is the
 * allowed call, if the request is counted as a call.
 */
export function toRelay(
  context: RelayContext,
  head: ToolHead,
  a2a: A2aRequest,
  call: Call | undefined,
): CallRelay | undefined {
  const { upstream } = head;
  if (a2a.operation === 'task') return new AgentRelay(context, { a2a, upstream, callers: undefined });
  if (a2a.operation !== 'send' || call === undefined) return undefined;
  return new AgentRelay(context, {
    a2a,
    upstream,
    callers: [head.identify(NO_FACTS), call],
    isRevoked: head.request.authenticated?.isRevoked,
  });
}

class AgentRelay implements CallRelay {
  denial: Denial | undefined;
  readonly #context: RelayContext;
  readonly #request: RelayedRequest;
  #delegation: OpenDelegation | undefined;
  #sent: Pick<OutgoingRequest, 'target' | 'fields'> | undefined;
  /** The latest task state seen in the response. */
  #task: Extract<A2aUpdate, { kind: 'task' }> | undefined;
  #hasResponse = false;

  constructor(context: RelayContext, request: RelayedRequest) {
    this.#context = context;
    this.#request = request;
  }

  dispatch(request: OutgoingRequest, handler: ResponseHandler): Transfer {
    const { delegations, governor } = this.#context;
    const { upstream, callers } = this.#request;
    const send = (sent: OutgoingRequest): Transfer =>
      upstream.dispatcher.dispatch(sent, this.#watch(handler));
    if (callers === undefined) return send(request);
    this.#sent = { target: request.target, fields: request.fields };
    const delegation = delegations.open(toDelegation(...callers), () => [...governor.views.revisions.keys()]);
    this.#delegation = delegation;
    const delegated = withBaggage(request, delegation.member);
    if (delegation.stored === undefined) return send(delegated);
    return sendAfter(delegation.stored, (isStored) => {
      if (isStored) return send(delegated);
      if (!this.#failsClosed(callers[0])) return send(request);
      this.denial = unavailable('OWNER_MISSING', hashString(delegation.member), NOT_STORED);
      handler.onError(undefined);
      return undefined;
    });
  }

  keep(call: ForwardedCall, end: ForwardedEnd): boolean {
    const { remoteTasks, governor } = this.#context;
    const { a2a, upstream, isRevoked } = this.#request;
    const [task, delegation, sent] = [this.#task, this.#delegation, this.#sent];
    if (delegation === undefined || sent === undefined) return false;
    if (task === undefined || !isActive(task.state)) {
      const isRefused = !end.wasSent || (end.status >= 300 && end.status < 500);
      delegation.close(task === undefined ? this.#hasResponse || isRefused : isTerminal(task.state));
      return false;
    }
    const { allowed } = call;
    remoteTasks.follow(this.#endpoint, {
      caller: taskCallerOf(allowed.call),
      upstream: upstream.name,
      tool: allowed.call.tool,
      user: allowed.call.user,
      remoteId: task.id,
      agent: new RemoteAgent(upstream.dispatcher, a2a, sent, this.#context.clock),
      isStopped: () => governor.active.stopOf(allowed.call) !== undefined || isRevoked?.() === true,
      renew: () => call.renew(),
      checkOverrun: (onOverrun) => call.checkOverrun(0, undefined, onOverrun),
      settle: (isOver) => {
        delegation.close(isOver);
        call.settle(end);
      },
    });
    return true;
  }

  /** Task updates are trusted only from the endpoint that started the task. */
  get #endpoint(): string {
    return `${this.#request.upstream.name}${this.#request.a2a.base}`;
  }

  /**
   * Whether any limit may fail closed when the control plane is unavailable. This covers the caller's limits, and those
   * of the agents that it acts for.
   */
  #failsClosed({ delegation }: Call): boolean {
    const { rules } = this.#context.governor.views;
    return (
      delegation !== undefined ||
      rules.some(({ shared, shadow, failureMode }) => shared && !shadow && failureMode === 'Closed')
    );
  }

  /** Wraps the handler so that task updates are processed before the client receives them. */
  #watch(handler: ResponseHandler): ResponseHandler {
    let reader: UpdateReader | undefined;
    return {
      onSent: () => handler.onSent(),
      onHead: (head) => {
        if (head.status === 200 || head.status === 201 || head.status === 202)
          reader = new UpdateReader(head, (update) => this.#handleUpdate(update));
        handler.onHead(head);
      },
      onData: (data) => {
        reader?.push(data);
        handler.onData(data);
      },
      onEnd: (data, trailers) => {
        reader?.end(data);
        handler.onEnd(data, trailers);
      },
      onError: (error) => handler.onError(error),
    };
  }

  #handleUpdate(update: A2aUpdate): void {
    const { a2a, upstream } = this.#request;
    this.#hasResponse = true;
    // Confirm the endpoint as A2A only if this is the response to a message, because non-A2A services also return tasks
    // with a state.
    if (update.kind !== 'error' && this.#task === undefined && a2a.operation === 'send')
      ENDPOINTS.confirm(upstream, toEndpoint(a2a.base));
    if (update.kind !== 'task') return;
    this.#task = update;
    this.#context.remoteTasks.recordState(this.#endpoint, update.id, update.state);
  }
}

/**
 * Lists the callers to charge for the called agent's usage. A caller's model calls do not carry the `contextId` of its
 * messages, so they may belong to a different session. In that case both sessions are charged.
 */
function toDelegation(own: Call, ofMessage: Call): Delegation {
  const { delegation, subagent } = own;
  const inContext = ofMessage.session === own.session ? [] : [toPayer(ofMessage)];
  return {
    payers: [toPayer(own), ...inContext, ...(delegation?.payers ?? [])],
    depth: 1 + (delegation?.depth ?? 0) + (subagent?.depth ?? 0),
  };
}

function toPayer({ agent, agentAlias, agentListed, user, userVerified, session, keys, pod }: Call): Payer {
  return { agent, agentAlias, agentListed, user, userVerified, session, keys, podSession: session === pod };
}

/** Merges all baggage into one header with `member` first, because receivers drop the last members of a long header. */
function withBaggage(request: OutgoingRequest, member: string): OutgoingRequest {
  const others = fieldValue(request.fields, 'baggage');
  const baggage = others === undefined ? member : `${member},${others}`;
  return { ...request, fields: [...withoutFields(request.fields, ['baggage']), 'baggage', baggage] };
}
