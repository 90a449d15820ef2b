// Remembers tool calls that were counted in a model's response, so that they are not counted again when they arrive
// over HTTP or gRPC.

import { findOmitted, type OmittedArguments, withoutDefaults } from '../../core/call/argument-defaults.ts';
import { type Call, type KeyPart, UNKNOWN, UNREADABLE_ARGS } from '../../core/call/call.ts';
import { idOfValue, isFixedPart, valueOfPart } from '../../core/call/custom-parts.ts';
import type { Sums } from '../../core/chain/decide-request.ts';
import { readSummand, sumsOf } from '../../core/decide/argument-sum.ts';
import type { LimitRule } from '../../core/policy/plan.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { digestArguments } from './argument-digest.ts';

/** How long a counted call is remembered. */
export const MATCH_MS = 600_000;

/**
 * Maximum number of remembered calls. Beyond it the oldest call is evicted, and is counted a second time if it arrives.
 */
export const MAX_COUNTED_CALLS = 10_000;

/** Maximum number of omitted arguments per remembered call. Filling in any further one makes it another call. */
const MAX_OMITTED = 256;

/** Separates the words of a tool name. */
const SEPARATOR = /[-_.:/]/;

type CountingRule = Pick<LimitRule, 'id' | 'per' | 'argument'>;

type CountedCall = {
  /** The lookup key, made of the agent and the last word of `name`. */
  readonly key: string;
  /** The tool's name, in lower case. */
  readonly name: string;
  /** All names that the model's call has. */
  readonly names: readonly string[];
  readonly digest: string;
  /** The default arguments that the agent may add before it makes the call, and their digest. */
  readonly omitted: OmittedArguments;
  readonly omittedKey: string;
  /** The amounts that the call added to the rules that sum an argument. */
  readonly sums: Sums | undefined;
  /** The rules that counted the call. `caller` identifies who was charged. */
  readonly rules: readonly CountingRule[];
  readonly caller: Pick<Call, 'user' | 'userVerified' | 'session' | 'keys'>;
  readonly untilMs: number;
};

/** `isOfCaller` is false if the incoming call names another user or session than the model's call. */
type MatchTest = (
  counted: Pick<CountedCall, 'names' | 'rules' | 'sums'> & { readonly isOfCaller: boolean },
) => boolean;

type CountedMatch = { readonly rules: readonly string[]; readonly undo: UndoMatch };

/** Reverts `remember` or `consume` for a call that was never made. Call it at most once. */
export type UndoMatch = () => void;

/** The tool calls that were counted in a model's response. One instance is shared by all front ends of a process. */
export class CountedCalls {
  readonly #clock: Clock;
  /** All remembered calls, oldest first. */
  readonly #all = new Set<CountedCall>();
  readonly #byKey = new Map<string, Set<CountedCall>>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Remembers a call that was allowed under these rules. Returns undefined if the call need not be remembered. */
  remember(call: Call, charged: readonly CountingRule[]): UndoMatch | undefined {
    if (call.isFromModel !== true || call.args === undefined || call.args === UNREADABLE_ARGS)
      return undefined;
    // Skip per-upstream rules, because the bucket of the tool's upstream has not been charged yet.
    const rules = charged.filter(({ per }) => !per.includes('upstream'));
    if (rules.length === 0) return undefined;
    const name = (call.toolNames[0] ?? call.tool).toLowerCase();
    const omitted =
      call.defaults === undefined ? [] : findOmitted(call.args, call.defaults).slice(0, MAX_OMITTED);
    const counted = {
      key: keyOf(call, name),
      name,
      names: call.toolNames,
      digest: digestArguments(call.args),
      omitted,
      omittedKey: omitted.length === 0 ? '' : digestArguments(omitted),
      sums: sumsOf(rules, call),
      rules,
      caller: { user: call.user, userVerified: call.userVerified, session: call.session, keys: call.keys },
      untilMs: this.#clock.nowMs() + MATCH_MS,
    };
    this.#add(counted);
    return () => this.#remove(counted);
  }

  /**
   * Consumes the match for an incoming call, and returns the ids of the rules that already counted it. No other call
   * can use the match unless it is undone. `accepts` sees each matching call of the model, until it returns true.
   */
  consume(call: Call, accepts?: MatchTest): CountedMatch | undefined {
    return this.#take(this.#find(call, accepts), call);
  }

  /** Like `consume`, for a call whose arguments may differ from the model's. A call with the same sums is preferred. */
  consumeByName(call: Call): CountedMatch | undefined {
    const named = { ...call, args: undefined };
    const withSameSums = this.#find(named, ({ rules, sums }) =>
      rules.every((rule) => hasSum(call, rule, sums)),
    );
    return this.#take(withSameSums ?? this.#find(named), call);
  }

  #take(counted: CountedCall | undefined, call: Call): CountedMatch | undefined {
    if (counted === undefined) return undefined;
    this.#remove(counted);
    return { rules: rulesThatCounted(counted, call), undo: () => this.#add(counted) };
  }

  /** Returns the same rules as `consume`, but leaves the match available. */
  peek(call: Call): readonly string[] | undefined {
    const counted = this.#find(call);
    return counted && rulesThatCounted(counted, call);
  }

  /** Evicts the calls that did not arrive in time. */
  sweep(): void {
    const nowMs = this.#clock.nowMs();
    for (const counted of this.#all) if (counted.untilMs <= nowMs) this.#remove(counted);
  }

  /** Finds the remembered call that matches `call`. A call without arguments is matched by name only. */
  #find(call: Call, accepts: MatchTest = () => true): CountedCall | undefined {
    const { args } = call;
    if (this.#all.size === 0 || call.isFromModel === true || args === UNREADABLE_ARGS) return undefined;
    const names = call.toolNames.map((name) => name.toLowerCase());
    const keys = new Set(names.map((name) => keyOf(call, name)).filter((key) => this.#byKey.has(key)));
    if (keys.size === 0) return undefined;
    const nowMs = this.#clock.nowMs();
    // Calls to one tool mostly omit the same arguments, so few digests are needed.
    const digests = new Map<string, string>();
    const hasSameArguments = ({ digest, omitted, omittedKey }: CountedCall, given: object): boolean =>
      digest ===
      digests.getOrInsertComputed(omittedKey, () => digestArguments(withoutDefaults(given, omitted)));
    const isSame = (counted: CountedCall): boolean =>
      counted.untilMs > nowMs &&
      (args === undefined
        ? names.includes(counted.name)
        : hasSameArguments(counted, args) && names.some((name) => endsWithWords(counted.name, name)));
    const same = [...keys].flatMap((key) => [...(this.#byKey.get(key) ?? [])].filter(isSame));
    // Many users of a service make the same call, and each must find the one that was counted for them.
    const isOfCaller = ({ caller }: CountedCall): boolean =>
      !isOtherUser(call, caller) && !isOtherSession(call, caller);
    return [...same.filter(isOfCaller), ...same.filter((each) => !isOfCaller(each))].find((counted) =>
      accepts({ ...counted, isOfCaller: isOfCaller(counted) }),
    );
  }

  #add(counted: CountedCall): void {
    const [oldest] = this.#all;
    if (oldest !== undefined && this.#all.size >= MAX_COUNTED_CALLS) this.#remove(oldest);
    this.#all.add(counted);
    this.#byKey.set(counted.key, (this.#byKey.get(counted.key) ?? new Set<CountedCall>()).add(counted));
  }

  #remove(counted: CountedCall): void {
    this.#all.delete(counted);
    const named = this.#byKey.get(counted.key);
    named?.delete(counted);
    if (named?.size === 0) this.#byKey.delete(counted.key);
  }
}

/**
 * Returns the rules that already counted the call. A rule is excluded if it is keyed by a user, session or custom part,
 * and that value differs from the model call's. So is a rule that sums an argument, if the call's amount is another.
 */
function rulesThatCounted({ rules, caller, sums }: CountedCall, call: Call): string[] {
  const isOther = (part: KeyPart): boolean => {
    if (isFixedPart(part))
      return (
        (part === 'user' && isOtherUser(call, caller)) || (part === 'session' && isOtherSession(call, caller))
      );
    const value = valueOfPart(call, part);
    return value !== UNKNOWN && idOfValue(value) !== idOfValue(caller.keys?.[part] ?? UNKNOWN);
  };
  return rules
    .filter(({ per }) => !per.some(isOther))
    .filter((rule) => hasSum(call, rule, sums))
    .map(({ id }) => id);
}

function isOtherUser({ user, userVerified }: Call, caller: CountedCall['caller']): boolean {
  return user !== UNKNOWN && (user !== caller.user || userVerified !== caller.userVerified);
}

function isOtherSession({ session, run, pod }: Call, caller: CountedCall['caller']): boolean {
  return session !== (run ?? pod) && session !== caller.session;
}

function hasSum({ args }: Call, { id, argument }: CountingRule, sums: Sums | undefined): boolean {
  return argument === undefined || (args !== undefined && (readSummand(args, argument) ?? 0) === sums?.[id]);
}

function keyOf({ agent }: Call, name: string): string {
  return `${agent}\n${name.split(SEPARATOR).at(-1)}`;
}

/** Matches by suffix, because clients prefix a tool's name with its server's name in different formats. */
function endsWithWords(name: string, end: string): boolean {
  return name === end || (name.endsWith(end) && SEPARATOR.test(name.charAt(name.length - end.length - 1)));
}
