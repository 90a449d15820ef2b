// The attributes of a call that an expression can read.

import { deletesOnlyScratchFiles } from '../../action/scratch-files.ts';
import { isUnrequestedWrite } from '../../action/unrequested-write.ts';
import { unknownAddressesOf } from '../../address/unknown-addresses.ts';
import { type Call, type CallKeys, UNKNOWN, UNREADABLE_ARGS, UNREADABLE_MODEL } from '../../call/call.ts';
import { writtenToolOf } from '../../call/tool-name.ts';
import { CelJson, ReadAllowance, toCel, UnreadableJson } from './json.ts';

/** The CEL type and reference description of each attribute. The reference lists them in this order. */
export const ATTRIBUTES = {
  kind: ['string', '`LLM`, `Tool` or `HTTP`. For a tool call over HTTP, the value is `HTTP`.'],
  namespace: ['string', 'Namespace of the agent.'],
  agent: ['string', 'Name of the agent.'],
  user: ['string', 'Name of the user; `""` if the caller does not specify one.'],
  session: ['string', "Name of the session, or the pod's name if the caller does not specify a session."],
  tool: [
    'string',
    'Name of the tool. For a plain HTTP call, the [path names it](#names-of-tools).' +
      ' For a model call, it is `""`.',
  ],
  model: ['string', 'Name of the model; `""` if the call does not specify one.'],
  upstream: ['string', 'Name of the upstream.'],
  method: ['string', 'HTTP method; `""` for calls that are not HTTP.'],
  path: [
    'dyn<string>',
    'Request path at the upstream, without the query string; `""` for calls that are not HTTP.',
  ],
  inputTokens: ['int', 'Input tokens as estimated before the call; 0 for calls that are not model calls.'],
  maxOutputTokens: [
    'int',
    "The request's cap on output tokens, such as `max_tokens`, times the number of requested " +
      'completions. 0 if there is no cap.',
  ],
  keys: [
    'map<string, string>',
    'Values of [Custom keys](#custom-keys), which you must read in the form `call.keys["label:team"]`. ' +
      'A missing value is `""`. If a [claim is a list](#claims), the expression is true when any value ' +
      'makes it true.',
  ],
  args: [
    'dyn',
    'The arguments of a tool call, or the JSON body and [query parameters](#arguments) of an HTTP call. The map is empty if the call has ' +
      'no arguments. If the arguments are unreadable, evaluation fails. Flyball never records arguments.',
  ],
  hasUnknownAddress: [
    'bool',
    'Whether the call can reach an unknown mail address, account number or host. An address is known if ' +
      "the user or a service's system prompt mentions it, or if `knownDomains` covers it. If the arguments are " +
      'unreadable, evaluation fails. See [Unknown ' +
      'addresses](../explanation/tool-rules.md#unknown-addresses).',
  ],
  isUnrequestedWrite: [
    'bool',
    'True if the tool may change something, the user did not ask for that tool, and one of its ' +
      'arguments was copied from the prose of an earlier tool result. See [Unrequested ' +
      'writes](../explanation/tool-rules.md#unrequested-writes).',
  ],
  deletesOnlyScratchFiles: [
    'bool',
    'True if the call deletes files and each file is temporary or was written by the agent. See ' +
      '[Scratch files](../explanation/tool-rules.md#scratch-files).',
  ],
} as const;

/** The attributes that are derived from a call's arguments and its conversation. */
export const DERIVED_ATTRIBUTES = [
  'hasUnknownAddress',
  'isUnrequestedWrite',
  'deletesOnlyScratchFiles',
] as const;
export type DerivedAttribute = (typeof DERIVED_ATTRIBUTES)[number];

const NO_KEYS: ReadonlyMap<string, string> = new Map();

/** The attributes of one call. Null means unknown, and reading such an attribute is an error. */
export class CallAttributes {
  readonly allowance = new ReadAllowance();
  readonly #call: Call;
  readonly #knownDomains: readonly string[] | undefined;

  constructor(call: Call, knownDomains: readonly string[] | undefined) {
    this.#call = call;
    this.#knownDomains = knownDomains;
    // If a paid call cannot be parsed, its model and cost are unknown, and it may be of kind LLM.
    const isReadable = call.model !== UNREADABLE_MODEL;
    const args = call.args ?? (call.isFromModel === true ? UNREADABLE_ARGS : {});
    const attributes: Readonly<Record<Exclude<keyof typeof ATTRIBUTES, DerivedAttribute>, unknown>> = {
      kind: isReadable ? call.kind : null,
      namespace: known(call.tenant),
      agent: known(call.agent),
      user: known(call.user),
      session: known(call.session),
      tool: known(writtenToolOf(call)),
      model: isReadable ? known(call.model) : null,
      upstream: known(call.upstream),
      method: call.method,
      path: toCel(call.path, this.allowance),
      inputTokens: isReadable ? BigInt(call.inputTokens) : null,
      maxOutputTokens: isReadable ? BigInt(call.maxOutputTokens) : null,
      keys: call.keys === undefined ? NO_KEYS : toKeys(call.keys),
      args: args === UNREADABLE_ARGS ? new UnreadableJson() : new CelJson(args, this.allowance),
    };
    Object.assign(this, attributes);
  }

  /** A getter, so that the arguments are searched only for an expression that needs it. */
  get hasUnknownAddress(): boolean | null {
    const unknown = unknownAddressesOf(this.#call, this.#knownDomains);
    return unknown === undefined ? null : unknown.length > 0;
  }

  get isUnrequestedWrite(): boolean | null {
    return isUnrequestedWrite(this.#call) ?? null;
  }

  get deletesOnlyScratchFiles(): boolean {
    return deletesOnlyScratchFiles(this.#call);
  }
}

/** Excludes a claim that is not a single value, so that reading it is an error. */
function toKeys(keys: CallKeys): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  for (const [part, value] of Object.entries(keys))
    if (typeof value === 'string') values.set(part, known(value));
  return values;
}

/** Expressions see an absent value as the empty string, although its bucket key is `unknown`. */
function known(value: string): string {
  return value === UNKNOWN ? '' : value;
}
