// Routes the HTTP requests that concern tasks: identifies the caller and picks the protocol.

import { Problem, toProblem } from '../../lib/runtime/problem.ts';
import type { Accounts } from '../../lib/runtime/sockets/local-peer.ts';
import type { CallContext } from '../call/call-context.ts';
import type { RecordCapacityDenial } from '../call/capacity-denials.ts';
import { agentOf, userOf } from '../identity/identity.ts';
import { proveUser, type UserProof } from '../identity/prove-user.ts';
import type { SidecarTokens } from '../identity/user-tokens.ts';
import { EditedResponse } from '../protocol/response/edited-response.ts';
import { sendResponse } from '../protocol/response/send-response.ts';
import { describeForCallers } from '../state/sqlite-problem.ts';
import { MAX_RESULT_BYTES } from '../transport/buffered-response.ts';
import { fieldText, fieldValue } from '../transport/http1/fields.ts';
import { pathPrefixOf } from '../transport/http1/head.ts';
import type { IncomingBody } from '../transport/http1/incoming-body.ts';
import type { Messages } from '../transport/http1/request-handler.ts';
import type { OwnTarget, UpstreamTarget } from '../upstream/target.ts';
import { toCallbackId } from './callback-id.ts';
import { httpTasks } from './http/protocol.ts';
import { toProblemResponse } from './http/task-responses.ts';
import { handleTaskRoute } from './http/task-routes.ts';
import type { OpenedTasks } from './open-tasks.ts';
import { inOtherAccount, taskCallerOf } from './task-caller.ts';
import { toTaskDenial } from './task-problem.ts';
import { MAX_REQUEST_BYTES, type ServedIntent, type TaskProtocol, toCallHead } from './task-protocol.ts';
import type { StartCall } from './task-request.ts';
import type { Submission } from './tasks.ts';

export type TaskRouterOptions = OpenedTasks &
  Pick<CallContext, 'governor' | 'workload'> & {
    readonly userTokens: SidecarTokens;
    /** `agents` are the accounts that share the owner's tasks. */
    readonly access: { readonly agents: Accounts };
    readonly recordCapacityDenial: RecordCapacityDenial;
  };

export class TaskRouter {
  readonly #options: TaskRouterOptions;
  readonly #protocol: TaskProtocol;
  /** Set once any policy has named long-running tools. It stays set, so that their tasks can still be queried later. */
  #isOn = false;

  constructor(
    options: TaskRouterOptions,
    protocols: readonly { withTasks?(others: TaskProtocol): TaskProtocol }[],
  ) {
    this.#options = options;
    this.#protocol = protocols.reduceRight((others, each) => each.withTasks?.(others) ?? others, httpTasks);
  }

  /** Handles a request under /v1/tasks. */
  handle(messages: Messages, { agent, path }: OwnTarget): void {
    const context = { tasks: this.#options.tasks, agent, prefix: pathPrefixOf(messages.request) };
    this.#callerOf(messages, agent)
      .then(({ caller }) => handleTaskRoute(context, messages, path, caller))
      .catch((error: unknown) => this.#fail(messages, error, { toProblemResponse }));
  }

  /** Routes a request to a tool server. Requests unrelated to tasks are passed to `startCall` unchanged. */
  route(messages: Messages, target: UpstreamTarget, startCall: StartCall): void {
    const { tasks, governor } = this.#options;
    this.#isOn ||= governor.active.policies.toolPolicies.hasLongRunning;
    const call = { tasks, governor, messages, target };
    const toIntent = this.#isOn ? this.#protocol(call) : undefined;
    if (toIntent === undefined) {
      startCall(messages);
      return;
    }
    peek(messages.body, (body) => {
      const intent = toIntent(body);
      if (intent === undefined) startCall(messages);
      else if (intent.kind === 'edit') {
        const response = new EditedResponse(messages.response, {
          edit: intent.edit,
          maxBytes: MAX_RESULT_BYTES,
          mends: intent.mends,
        });
        startCall({ ...messages, request: toCallHead(messages.request), response });
      } else {
        // Release the request body's memory, because the task's call has its own copy.
        messages.body.gate?.release();
        this.#serve(intent, messages, target, startCall).catch((error: unknown) =>
          this.#fail(messages, error, intent),
        );
      }
    });
  }

  async #serve(
    intent: ServedIntent,
    messages: Messages,
    target: UpstreamTarget,
    startCall: StartCall,
  ): Promise<void> {
    const { caller, user, isTrusted } = await this.#callerOf(messages, target.agent);
    // The account of a closed connection is unknown, and the owner's retry would not find a task under another one.
    if (!isTrusted && !messages.connection.isOpen) return;
    if (intent.kind === 'query') {
      sendResponse(messages.response, await intent.respond(caller));
      return;
    }
    const callback = this.#callbackOf(messages);
    await this.#submit({
      caller,
      member: this.#options.tasks.memberOf(user),
      upstream: target.upstream,
      callback,
      request: intent.toRequest(),
      messages,
      startCall,
    });
  }

  /**
   * Submits a task. If the task cannot be stored and the caller does not require one, makes an ordinary call instead.
   */
  async #submit(submission: Submission): Promise<void> {
    const { request, callback, messages, startCall } = submission;
    try {
      await this.#options.tasks.submit(submission);
    } catch (error) {
      const needsTask =
        request.idempotency !== undefined || callback !== undefined || request.waitMs === 'never';
      if (needsTask || !toProblem(error).meaning.retryable) throw error;
      if (messages.connection.isOpen) startCall(messages);
    }
  }

  async #callerOf(
    { request, connection }: Messages,
    named: string | undefined,
  ): Promise<{ caller: string; user: string; isTrusted: boolean }> {
    const { workload, userTokens, access } = this.#options;
    const get = (name: string): string | undefined => fieldText(request.fields, name);
    const proof = await new Promise<UserProof>((resolve) =>
      proveUser(userTokens, { get }, request.authenticated, resolve),
    );
    if (proof.kind === 'refused') throw new Problem('UNAUTHENTICATED', proof.detail);
    const verifiedUser = proof.kind === 'verified' ? proof.user : undefined;
    const user = userOf(workload, { verifiedUser, said: get('flyball-user') }, userTokens.withoutToken);
    const { agent } = agentOf(workload, named);
    const isTrusted =
      verifiedUser !== undefined || (await connection.peer?.isTrusted(access.agents)) !== false;
    const caller = taskCallerOf({ tenant: workload.tenant, agent, ...user });
    return { caller: isTrusted ? caller : inOtherAccount(caller), user: user.user, isTrusted };
  }

  #callbackOf({ request }: Messages): string | undefined {
    const named = fieldValue(request.fields, 'flyball-callback');
    if (named === undefined) return undefined;
    const href = URL.parse(named)?.href ?? '';
    if (this.#options.callbacks.includes(href)) return toCallbackId(href);
    throw new Problem(
      'FORBIDDEN',
      'the URL in flyball-callback is not allowed; add the exact URL to --task-webhook',
    );
  }

  #fail({ response }: Messages, error: unknown, protocol: Pick<ServedIntent, 'toProblemResponse'>): void {
    const whole = toProblem(error);
    const shown = describeForCallers(whole);
    const problem = shown === whole.message ? whole : new Problem(whole.code, shown);
    if (problem !== error) this.#options.tasks.records.warn(error);
    const denial = toTaskDenial(problem);
    if (denial !== undefined) this.#options.recordCapacityDenial(denial.reason);
    if (response.hasBegun) response.destroy();
    else sendResponse(response, protocol.toProblemResponse(problem));
  }
}

/**
 * Reads a body without consuming it. Calls `done` once, unless the caller disconnects. `bytes` is undefined if the body
 * is too large.
 */
function peek(body: IncomingBody, done: (bytes: Buffer | undefined) => void): void {
  body.watch(() => {
    const isTooLarge = body.waitingBytes > MAX_REQUEST_BYTES;
    if (!isTooLarge && !body.isComplete) return;
    body.unwatch();
    const bytes = isTooLarge ? undefined : body.take();
    if (bytes !== undefined) body.push(bytes, true);
    done(bytes);
  }, MAX_REQUEST_BYTES);
}
