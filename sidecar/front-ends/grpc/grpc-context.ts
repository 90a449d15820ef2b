// The dependencies that all parts of the gRPC API share.

import type { AdmissionStep } from '../../call/admission-step.ts';
import type { CallContext } from '../../call/call-context.ts';
import type { RecordCapacityDenial } from '../../call/capacity-denials.ts';
import type { AgentRoster } from '../../identity/agent-roster.ts';
import type { SidecarTokens } from '../../identity/user-tokens.ts';
import type { OwnLimitStatus, ViewQuery } from '../../observe/views/limits-view.ts';
import type { Prices } from '../../protocol/meter/prices.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { PortAccess } from '../http/port-access.ts';

export type GrpcContext = CallContext & {
  readonly steps: readonly AdmissionStep[];
  readonly access: Pick<PortAccess, 'callers' | 'agents'>;
  readonly prices: Prices;
  readonly roster: AgentRoster;
  readonly userTokens: SidecarTokens;
  readonly upstreams: ReadonlyMap<string, Upstream>;
  readonly recordCapacityDenial: RecordCapacityDenial;
  /** The current status of one agent's limits. */
  limitStatuses(query: ViewQuery): OwnLimitStatus[];
};
