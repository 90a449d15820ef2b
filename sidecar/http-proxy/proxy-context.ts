// The dependencies that all requests through the HTTP proxy share.

import type { AgentCards } from '../a2a/agent-cards.ts';
import type { CallContext } from '../call/call-context.ts';
import type { HeaderRoles } from '../identity/header-roles.ts';
import type { SubagentTree } from '../identity/subagent-tree.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import type { Cancellation } from '../mcp/cancellation.ts';
import type { Meter } from '../meter/meter.ts';
import type { Prices } from '../meter/prices.ts';
import type { RecordStore } from '../model-tools/record-store.ts';
import type { RunawayWatch } from '../runaways/runaway-watch.ts';
import type { OpenedTasks } from '../tasks/open-tasks.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { OwnRoutes } from '../views/own-views.ts';
import type { BackgroundJobs } from './background-jobs.ts';
import type { SecondCapRejections } from './cap-edits.ts';
import type { HeldBodies } from './held-bodies.ts';
import type { PersonRoutes } from './person-routes.ts';
import type { Redirects } from './redirects.ts';

/** What every exchange needs. */
export type ProxyContext = CallContext & {
  readonly meter: Meter;
  readonly prices: Prices;
  readonly own: OwnRoutes;
  readonly person?: PersonRoutes | undefined;
  readonly userTokens: UserTokens;
  readonly maxBodyBytes: number;
  /** Tool calls that were withheld from models' answers. */
  readonly withheld: RecordStore;
  readonly runaways?: RunawayWatch;
  /** Receives the `User-Agent` of each request. */
  readonly clientSeen?: ((userAgent: string | undefined) => void) | undefined;
  readonly headerRoles: HeaderRoles;
  readonly jobs: BackgroundJobs;
  readonly heldBodies: HeldBodies;
  readonly redirects: Redirects;
  readonly cards: AgentCards;
  readonly delegations: OpenedTasks['delegations'];
  readonly remoteTasks: OpenedTasks['remoteTasks'];
  readonly families: SubagentTree;
  /**
   * Upstreams that reject the option to report usage in a stream. Each is known by its `paths`, which the copy for a
   * signed call shares.
   */
  readonly usageRejectedBy: WeakSet<Upstream['paths']>;
  readonly secondCapRejections: SecondCapRejections;
  /**
   * Warns once that a tool server is known to serve models, or receives what looks like a model call while a rule needs
   * to see models' answers.
   */
  warnOfUnreadModel(upstream: Pick<Upstream, 'name' | 'whyUnmetered'>): void;
  /** Ends the matching open requests as if their clients had disconnected. */
  cancel(isCancelled: Cancellation): void;
};
