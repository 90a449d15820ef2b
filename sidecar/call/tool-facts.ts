// Carries facts about a tool call between the two places where a sidecar sees it. Only a tool's server shows its
// annotations, and only a model call shows the conversation.

import { addressesOfCall } from '../../core/address/argument-addresses.ts';
import type { Call } from '../../core/call/call.ts';
import { BoundedMap } from '../../core/common/bounded-map.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { CountedCalls } from './counted-calls.ts';

const MAX_DESTRUCTIVE_TOOLS = 4_096;
/** Further addresses of a call are unknown when it reaches its server. */
const MAX_GIVEN_ADDRESSES = 32;

/** A call must have the same user and session as the conversation, if it names them. */
const SAME_CALLER = ['user', 'session'] as const;

/** One instance is shared by all front ends of a process. */
export class ToolFacts {
  /** Called for each tool that a server lists while tool rules apply. Must not throw. */
  onListed: ((tool: Call) => void) | undefined;
  readonly #destructive = new BoundedMap<true>(MAX_DESTRUCTIVE_TOOLS);
  /** The ids are positions among the addresses of the call, so that no address is stored. */
  readonly #givenPositions: CountedCalls;

  constructor(clock: Clock) {
    this.#givenPositions = new CountedCalls(clock);
  }

  /** Records that a server describes this tool as destructive. The server cannot take that back. */
  markDestructive(call: Call): void {
    this.#destructive.setNewest(keyOf(call), true);
  }

  /** Records the `givenAddresses` of an allowed call in a model's response. */
  rememberGiven(call: Call): void {
    const { givenAddresses } = call;
    if (givenAddresses === undefined) return;
    const positions = addressesOf(call).flatMap((address, at) =>
      givenAddresses.has(address) ? [{ id: String(at), per: SAME_CALLER }] : [],
    );
    this.#givenPositions.remember(call, positions.slice(0, MAX_GIVEN_ADDRESSES));
  }

  /** Returns the call with the facts that are known about it. */
  addTo(call: Call): Call {
    if (call.toolNames.length === 0) return call;
    const isDestructive = this.#destructive.size > 0 && this.#destructive.has(keyOf(call));
    const annotated = isDestructive ? { ...call, isDestructive } : call;
    const positions = this.#givenPositions.peek(call);
    if (positions === undefined) return annotated;
    const given = addressesOf(call).filter((_, at) => positions.includes(String(at)));
    return { ...annotated, givenAddresses: new Set(given) };
  }

  /** Evicts the calls that did not reach their server in time. */
  sweep(): void {
    this.#givenPositions.sweep();
  }
}

function addressesOf(call: Call): readonly string[] {
  return addressesOfCall(call) ?? [];
}

/** A tool's second name includes its server. Two callers of a gateway may have different servers of the same name. */
function keyOf({ agent, user, userVerified, toolNames }: Call): string {
  return `${agent}\n${userVerified ? user : ''}\n${toolNames[1]?.toLowerCase()}`;
}
