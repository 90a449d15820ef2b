// What every part of the gRPC API works with.

import type { CallContext } from '../call/call-context.ts';
import type { AgentRoster } from '../identity/agent-roster.ts';
import type { PriceLookup } from '../meter/price-lookup.ts';
import type { OwnStanding, ViewQuery } from '../views/limits-view.ts';

export type GrpcContext = Omit<CallContext, 'deniedCallers'> & {
  readonly priceOf: PriceLookup;
  readonly roster: AgentRoster;
  /** The limits of one agent, as they stand. */
  standings(query: ViewQuery): OwnStanding[];
};
