// Text transcripts of a decider: commands, a line of dashes, and all the resulting decisions. In the style of
// the test data of etcd's raft. Amounts are tokens; times are milliseconds since the start.
//
//   limits             indented lines: NAME TotalTokens LIMIT/WINDOWms | NAME Requests … | NAME Concurrency MAX,
//                      then burst=N per=user,agent hold=MS (onLimit) shadow strict
//                      restrict GLOB… forbids tools
//   bounds             keys=N per-agent=N: must come before the first limits
//   call NAME TOKENS   [user= session= agent= tool=] [hold=MS: what the client allows] [caller=N] [known=TOKENS]
//                      [strict=TOKENS: the most that it may cost] [runs=MS: how long calls of the tool run, else 1000]
//   calls N TOKENS …   the same, N times: NAME1 to NAMEn, printed in one line for each kind of outcome
//   settle NAME…       [used=TOKENS] or [ran=MS] or unsent, otherwise as reserved
//   topup NAME used=N  report a running call's usage so far
//   tick               charge running tools for the elapsed time
//   giveup NAME        a held caller disconnects
//   advance MS         time passes; held calls are decided in time
//   sweep, show        evict idle state; print the status of every bucket

import type { Call } from '../../core/call/call.ts';
import { type CallCost, STRICT } from '../../core/call/cost.ts';
import { type CostVector, UNIT_INDEX, type Unit } from '../../core/call/unit.ts';
import { Decider } from '../../core/decide/decider.ts';
import type { Decision } from '../../core/decide/decision.ts';
import { actualOf } from '../../core/decide/settlement.ts';
import { COLD_TOOL_TIME } from '../../core/estimate/tool-times.ts';
import type { LimitRule, PolicySet } from '../../core/policy/plan.ts';
import type { HeldCall } from '../../core/queue/hold-queue.ts';
import { ruleOf } from './policy/planned-rules.ts';
import { amounts, costOf, createCall, createRule, createToolRule } from './sample-rules.ts';

type Options = ReadonlyMap<string, string>;

/** Reruns a transcript and returns it with the current output. */
export function replay(text: string): string {
  const conversation = new Conversation();
  const blocks = text.trimEnd().split(/\n\n+/);
  return `${blocks.map((block) => replayBlock(conversation, block)).join('\n\n')}\n`;
}

function replayBlock(conversation: Conversation, block: string): string {
  const lines = block.split('\n');
  const end = lines.indexOf('----');
  const asked = end < 0 ? lines : lines.slice(0, end);
  const command = asked.filter((line) => !line.startsWith('#'));
  if (command.length === 0) return block;
  return [...asked, '----', ...conversation.run(command)].join('\n');
}

class Conversation {
  #decider = new Decider({ maxBuckets: 1_000, maxKeysPerAgent: 1_000, maxChains: 100 });
  readonly #open = new Map<string, number>();
  readonly #held = new Map<HeldCall, string>();
  #revision = 0;
  #nowMs = 0;

  run(lines: readonly string[]): string[] {
    const [name, ...words] = (lines[0] ?? '').split(' ');
    const options = optionsOf(words);
    const plain = words.filter((word) => !word.includes('='));
    switch (name) {
      case 'bounds':
        return this.#bounds(options);
      case 'limits':
        return this.#limits(lines.slice(1));
      case 'call':
        return [this.#call(plain[0] ?? '', Number(plain[1]), options)];
      case 'calls':
        return this.#calls(plain, options);
      case 'settle':
        return [
          ...plain.filter((word) => word !== 'unsent').map((each) => this.#settle(each, toActual(words))),
          ...this.#wake(),
        ];
      case 'topup':
        return [this.#reportProgress(plain[0] ?? '', Number(options.get('used')))];
      case 'tick':
        this.#decider.chargeRunning(this.#nowMs);
        return ['ok'];
      case 'giveup':
        return [...this.#giveUp(plain[0] ?? ''), ...this.#wake()];
      case 'advance':
        return this.#advance(Number(plain[0]));
      case 'sweep':
        this.#decider.sweep(this.#nowMs);
        return [...this.#wake(), this.#counts()];
      case 'show':
        return [...this.#show(), this.#counts()];
      default:
        throw new Error(`unknown command: ${lines[0]}`);
    }
  }

  #bounds(options: Options): string[] {
    const maxBuckets = Number(options.get('keys'));
    this.#decider = new Decider({
      maxBuckets,
      maxKeysPerAgent: Number(options.get('per-agent')),
      maxChains: 100,
    });
    return ['ok'];
  }

  #limits(lines: readonly string[]): string[] {
    const words = lines.map((line) => line.trim().split(' '));
    const rules = words.filter(([first]) => first !== 'restrict').map(toRule);
    const tools = words
      .filter(([first]) => first === 'restrict')
      .map(([, ...restricted]) => createToolRule({ restricted }));
    this.#revision += 1;
    const set: PolicySet = { revision: this.#revision, rules, tools };
    this.#decider.apply(set, this.#nowMs);
    return [`revision ${this.#revision}: ${rules.length} limits`, ...this.#wake()];
  }

  #decide(name: string, tokens: number, options: Options): Decision {
    const call = toCall(options);
    const decision = this.#decider.decide(
      {
        call,
        cost: toCost(tokens, call.toolNames.length > 0, options),
        metering: 'complete',
        hold: { maxHoldMs: Number(options.get('hold') ?? 60_000) },
        callerHash: () => Number(options.get('caller') ?? 0),
      },
      this.#nowMs,
    );
    if (decision.kind === 'allow') this.#open.set(name, decision.reservation);
    if (decision.kind === 'hold') this.#held.set(decision.held, name);
    return decision;
  }

  #call(name: string, tokens: number, options: Options): string {
    return `${name} ${toText(this.#decide(name, tokens, options))}`;
  }

  #calls(plain: readonly string[], options: Options): string[] {
    const [name = '', count, tokens] = plain;
    const outcomes = new Map<string, string[]>();
    for (let i = 1; i <= Number(count); i++) {
      const each = new Map([...options].map(([key, value]) => [key, value.replace('#', String(i))]));
      const outcome = toText(this.#decide(`${name}${i}`, Number(tokens), each));
      outcomes.set(outcome, [...(outcomes.get(outcome) ?? []), `${name}${i}`]);
    }
    return [...outcomes].map(([outcome, names]) => `${toRange(names)} ${outcome}`);
  }

  #settle(name: string, actual: CostVector | undefined): string {
    const settled = this.#decider.settle(this.#open.get(name) ?? -1, actual, this.#nowMs);
    return settled ? `${name} settled` : `${name} was settled already`;
  }

  #reportProgress(name: string, used: number): string {
    const open = this.#decider.reportProgress(
      this.#open.get(name) ?? -1,
      amounts({ TotalTokens: used }),
      this.#nowMs,
    );
    return open ? 'ok' : `${name} was settled already`;
  }

  #giveUp(name: string): string[] {
    const held = [...this.#held].find(([, each]) => each === name)?.[0];
    if (held === undefined || !this.#decider.cancelHeld(held)) return [`${name} is not held`];
    this.#held.delete(held);
    return [`${name} gave up`];
  }

  #advance(elapsedMs: number): string[] {
    const untilMs = this.#nowMs + elapsedMs;
    const woken: string[] = [];
    while (this.#decider.nextWakeMs() <= untilMs) {
      this.#nowMs = Math.max(this.#nowMs, this.#decider.nextWakeMs());
      woken.push(...this.#wake());
    }
    this.#nowMs = untilMs;
    return [...woken, `now ${this.#nowMs}`];
  }

  #wake(): string[] {
    return this.#decider.wake(this.#nowMs).map(({ held, decision }) => {
      const name = this.#held.get(held) ?? '?';
      this.#held.delete(held);
      if (decision.kind === 'allow') this.#open.set(name, decision.reservation);
      return `at ${this.#nowMs} ${name} ${toText(decision)}, held ${this.#nowMs - held.joinedAtMs}`;
    });
  }

  #show(): string[] {
    return (this.#decider.policySet?.rules ?? []).flatMap((rule) =>
      [...this.#decider.statusesByKey(rule, this.#nowMs)].map(({ key, status }) => {
        const name = `${rule.limit}${key.join() === '' ? '' : `[${key.join()}]`}`;
        return `${name}: ${status.remaining} of ${rule.shape.capacity}, full in ${status.resetMs}`;
      }),
    );
  }

  #counts(): string {
    const { reservations, held, keys, overflow } = this.#decider.counts;
    const sum = (of: { trusted: number; claimed: number }): number => of.trusted + of.claimed;
    return `${reservations} open, ${held} held, ${sum(keys)} keys, ${sum(overflow)} overflow buckets`;
  }
}

function optionsOf(words: readonly string[]): Options {
  return new Map(
    words.flatMap((word): [string, string][] => {
      const [key, value] = word.split('=');
      return key === undefined || value === undefined ? [] : [[key, value]];
    }),
  );
}

/** Parses a call's usage from a command's arguments. */
function toActual(words: readonly string[]): CostVector | undefined {
  const options = optionsOf(words);
  const [used, ran] = [options.get('used'), options.get('ran')];
  if (words.includes('unsent')) return actualOf({ kind: 'unsent' });
  if (ran !== undefined) return actualOf({ kind: 'ran', ranMs: Number(ran) });
  return used === undefined ? undefined : amounts({ Requests: 1, TotalTokens: Number(used) });
}

/** A tool call with a token count is also charged those tokens. */
function toCost(tokens: number, isTool: boolean, options: Options): CallCost {
  const runsMs = isTool ? Number(options.get('runs') ?? COLD_TOOL_TIME.learnedMs) : 0;
  const count = { Requests: 1, Concurrency: 1, Sessions: 1, ToolCalls: isTool ? 1 : 0 };
  const known = Number(options.get('known') ?? tokens);
  const cost = Array.from(
    costOf({ ...count, TotalTokens: tokens, ComputeSeconds: runsMs }, { ...count, TotalTokens: known }),
  );
  cost[STRICT + UNIT_INDEX.TotalTokens] = Number(options.get('strict') ?? tokens);
  return cost;
}

function toRule([limit, unit, amount = '', ...rest]: readonly string[]): LimitRule {
  const options = optionsOf(rest);
  const [most = '', window = '0'] = amount.split('/');
  const isGauge = unit === 'Concurrency';
  if (unit === 'Sessions' || rest.includes('strict')) return toPlannedRule([limit, unit, amount, ...rest]);
  return createRule({
    limit: limit ?? '',
    // An invalid unit shows up as a transcript mismatch.
    unit: unit as Unit,
    shape: {
      capacity: Number(options.get('burst') ?? most),
      limit: isGauge ? 0 : Number(most),
      windowMs: isGauge ? 0 : Number(window.replace('ms', '')),
    },
    per: (options.get('per')?.split(',') ?? []) as LimitRule['per'], // An invalid value shows up as a transcript mismatch.
    maxWaitMs: Number(options.get('hold') ?? 0),
    shadow: rest.includes('shadow'),
  });
}

/** Builds a rule whose bucket is derived by the planner, not directly from the arguments. */
function toPlannedRule([name, unit, amount = '', ...rest]: readonly (string | undefined)[]): LimitRule {
  const options = optionsOf(rest.flatMap((word) => word ?? []));
  const [most = '', window = '0'] = amount.split('/');
  const [burst, maxWait] = [options.get('burst'), options.get('hold')];
  const rate = { limit: Number(most), window: `${Number(window.replace('ms', '')) / 1_000}s` };
  return ruleOf({
    name,
    unit,
    rates: [{ ...rate, ...(burst && { burst: Number(burst) }), strict: rest.includes('strict') }],
    per: options.get('per')?.split(',') ?? [],
    onLimit: maxWait === undefined ? { action: 'Deny' } : { maxWait: `${maxWait}ms` },
    warnAt: [],
  });
}

function toCall(options: Options): Call {
  const tool = options.get('tool');
  return createCall({
    agent: options.get('agent') ?? 'a',
    user: options.get('user') ?? 'unknown',
    session: options.get('session') ?? 's',
    ...(tool === undefined ? {} : { kind: 'HTTP', tool, toolNames: [tool] }),
  });
}

function toText(decision: Decision): string {
  if (decision.kind === 'hold') return `held until ${decision.held.deadlineMs} at the latest`;
  if (decision.kind === 'allow') {
    const names = (decision.shadow?.violations ?? []).map(({ limit }) => limit).join(', ');
    return names === '' ? 'admitted' : `admitted, against the Shadow limits ${names}`;
  }
  if (decision.kind === 'needs-owner')
    return `ask for ${decision.rules.map(({ limit }) => limit).join(', ')}`;
  const { class: denyClass, reason, waitMs, violations } = decision.denial;
  const wait = waitMs > 0 ? `, wait ${waitMs}` : '';
  const limits = violations.map(
    (each) => `${each.limit} has ${each.remaining} of the ${each.requested} asked`,
  );
  return [`refused: ${denyClass} ${reason}${wait}`, ...limits].join('; ');
}

/** Abbreviates `a1 a2 a3` to `a1..a3`. Lists non-consecutive names individually. */
function toRange(names: readonly string[]): string {
  const [first = '', last = ''] = [names[0], names.at(-1)];
  const numberOf = (name: string) => Number(name.replace(/^\D+/, ''));
  const isRun = numberOf(last) - numberOf(first) === names.length - 1;
  return names.length > 1 && isRun ? `${first}..${last}` : names.join(' ');
}
