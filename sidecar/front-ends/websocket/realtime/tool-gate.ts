// Decides the tool calls of realtime responses before the agent sees them. All events are buffered from the first event
// of a tool call until its response is done. A denied call is removed, and the model receives an error as its result.

import { type JsonObject, mapOf, mapsOf, parseJson, textOf } from '../../../protocol/json/json.ts';
import { isUnknownCall } from '../../../protocol/openai/responses/tool-types.ts';
import { toCall, toResult } from '../../../protocol/openai/responses/tools/call-items.ts';
import { toErrorText } from '../../../protocol/tool-calls/notice.ts';
import { MAX_CALLS } from '../../../protocol/tool-calls/tool-dialect.ts';
import { MAX_FOLLOW_UPS } from '../../../steps/model-tools/model-turn.ts';
import { ToolDecisions } from '../../../steps/model-tools/tool-decisions.ts';
import { NO_FACTS } from '../../http/caller.ts';
import type { ProxiedSocket } from '../proxied-socket.ts';
import type { Message } from '../server-frames.ts';
import { CLOSE } from '../socket-peer.ts';

/** The events in which a tool call may first appear. */
export const MAY_HAVE_CALL = /^response\.(?:output_item\.|function_call_arguments\.|done$)/;

export class ToolGate {
  readonly #socket: ProxiedSocket;
  readonly #model: string;
  readonly #sendFollowUp: () => void;
  readonly #waiting: Message[] = [];
  #waitingBytes = 0;
  /** The latest version of each pending tool call, by item id. */
  readonly #calls = new Map<unknown, JsonObject>();
  /** Unfinished responses that contain a tool call. */
  readonly #unfinished = new Set<unknown>();
  /**
   * The error results of the most recently denied calls. They are kept because the provider may add those calls' items
   * to the conversation late.
   */
  #denied: ReadonlyMap<unknown, unknown> = new Map();
  #isCompleted = false;
  #followUps = 0;
  #decisions: ToolDecisions | undefined;

  /** `sendFollowUp` starts a new response. It is called when all tool calls in the previous response were withheld. */
  constructor(socket: ProxiedSocket, model: string, sendFollowUp: () => void) {
    this.#socket = socket;
    this.#model = model;
    this.#sendFollowUp = sendFollowUp;
  }

  /** Forwards an upstream event to the agent, or buffers it. */
  pass(type: string, message: Message): void {
    const socket = this.#socket;
    const isGuarded = socket.context.governor.active.readsToolCallsInResponses || this.#waiting.length > 0;
    if (isGuarded && MAY_HAVE_CALL.test(type)) this.#read(type, mapOf(parseJson(message.data)));
    if (this.#calls.size === 0) {
      if (type === 'response.done') this.#followUps = 0;
      if (!type.startsWith('conversation.item.') || withoutCalls(message.data, this.#denied))
        socket.toAgent(message);
      return;
    }
    this.#waiting.push(message);
    this.#waitingBytes += message.data.length;
    if (this.#waitingBytes > socket.context.maxBodyBytes || this.#calls.size > MAX_CALLS)
      socket.close(CLOSE.failed, 'The response is too large to be checked for tool calls.');
    else if (this.#unfinished.size === 0) this.#decide();
  }

  close(): void {
    this.#decisions?.abandon();
  }

  #read(type: string, event: JsonObject): void {
    const response = mapOf(event.response);
    const { item_id: id, call_id, name, arguments: args } = event;
    const streamed = { type: 'function_call', id, call_id, name, arguments: args, ...this.#calls.get(id) };
    const items = type.includes('function_call')
      ? [streamed]
      : [mapOf(event.item), ...mapsOf(response.output)];
    for (const item of items.filter(isUnknownCall))
      this.#socket.context.toolCatalog.reportUnknown(textOf(item.type), this.#socket.request.upstream.name);
    for (const item of items.filter((each) => each.type === 'function_call' || isUnknownCall(each))) {
      this.#calls.set(item.id, item);
      this.#unfinished.add(event.response_id ?? response.id);
    }
    if (type === 'response.done' && this.#unfinished.delete(response.id))
      this.#isCompleted = response.status === 'completed';
  }

  /** Decides the buffered tool calls. Later upstream events are queued in the meantime. */
  #decide(): void {
    const { context, caller, upstream } = this.#socket;
    const decisions = new ToolDecisions(context, caller.toModelCaller({ ...NO_FACTS, model: this.#model }));
    const items = [...this.#calls.values()];
    this.#decisions = decisions;
    upstream.pauseDelivery(this);
    decisions.decide(
      items.map((item) => toCall(item, 0)),
      (denials) => {
        const results = new Map<unknown, JsonObject>();
        for (const [at, item] of items.entries()) {
          const denial = denials[at]?.denial;
          if (denial !== undefined)
            results.set(item.id, toResult(item, toErrorText(textOf(item.name ?? item.type), denial)));
        }
        // Release the events in a microtask, because the governor may be waking other calls.
        queueMicrotask(() => this.#socket.agent.isOpen && this.#release(results));
      },
    );
  }

  /** Releases the buffered events. `results` maps the item id of each denied call to its error result. */
  #release(results: ReadonlyMap<unknown, JsonObject>): void {
    const socket = this.#socket;
    const isNoneLeft = results.size === this.#calls.size;
    for (const message of this.#waiting.splice(0)) {
      const data = withoutCalls(message.data, results);
      if (data !== undefined) socket.toAgent({ ...message, data });
    }
    this.#waitingBytes = 0;
    this.#calls.clear();
    this.#denied = results;
    for (const item of results.values()) {
      const data = Buffer.from(JSON.stringify({ type: 'conversation.item.create', item }));
      socket.toUpstream({ data, isBinary: false });
    }
    // Send a follow-up only if all tool calls were withheld. An agent that receives a tool call starts the next
    // response itself.
    this.#followUps = isNoneLeft ? this.#followUps + 1 : 0;
    if (isNoneLeft && this.#isCompleted && this.#followUps <= MAX_FOLLOW_UPS) this.#sendFollowUp();
    socket.upstream.resumeDelivery(this);
  }
}

/** Removes the denied calls from an event. Returns undefined if the entire event is about one of them. */
function withoutCalls(data: Buffer, denied: ReadonlyMap<unknown, unknown>): Buffer | undefined {
  if (denied.size === 0) return data;
  const event = mapOf(parseJson(data));
  const about = event.item_id ?? mapOf(event.item).id;
  if ((event.item ?? event.call_id ?? event.item_id) !== undefined && denied.has(about)) return undefined;
  const response = mapOf(event.response);
  const given = mapsOf(response.output);
  const output = given.filter(({ id }) => !denied.has(id));
  if (output.length === given.length) return data;
  return Buffer.from(JSON.stringify({ ...event, response: { ...response, output } }));
}
