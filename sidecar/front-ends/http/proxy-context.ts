// The dependencies that all requests through the HTTP proxy share.

import type { LongDenials } from '../../../lib/agent-env/call-settings.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import type { AdmissionContext } from '../../call/admission.ts';
import type { JobSettlements } from '../../jobs/job-settlements.ts';
import type { KnownRuns } from '../../protocol/json/known-runs.ts';
import type { Meter } from '../../protocol/meter/meter.ts';
import type { Prices } from '../../protocol/meter/prices.ts';
import type { OfferCache } from '../../steps/model-tools/offer-cache.ts';
import type { OnToolsOffered } from '../../steps/model-tools/offered-tools.ts';
import type { ToolCatalog } from '../../steps/model-tools/tool-catalog.ts';
import type { RecordStore } from '../../steps/record-store.ts';
import type { PlanWatch } from '../../steps/subscriptions/plan-watch.ts';
import type { AbandonedCalls } from './abandoned-calls.ts';
import type { BackgroundJobs } from './background-jobs.ts';
import type { BodyMemory } from './body-memory.ts';
import type { CallerSources } from './caller.ts';
import type { RejectedEdits } from './cap-edits.ts';
import type { KeptSlots } from './kept-slots.ts';
import type { Redirects } from './redirects.ts';
import type { ToolServers } from './tool-servers.ts';

/** The dependencies of every exchange. */
export type ProxyContext = AdmissionContext & {
  readonly log: Pick<Log, 'warn'>;
  readonly meter: Meter;
  readonly prices: Prices;
  readonly maxBodyBytes: number;
  readonly longDenials?: LongDenials;
  /** Whether to parse the turn of every model call, for the "cache misses" rule. */
  readonly measuresCacheLoss?: boolean | undefined;
  /** Tool calls that were withheld from model responses. */
  readonly withheld: RecordStore;
  /** Receives the readings of subscription plans that arrive on WebSockets. */
  readonly plans?: Pick<PlanWatch, 'recordFromSocket'> | undefined;
  readonly toolCatalog: ToolCatalog;
  readonly offerCache: OfferCache;
  readonly onToolsOffered?: OnToolsOffered | undefined;
  readonly callers: CallerSources;
  readonly toolServers: ToolServers;
  readonly settlements: JobSettlements;
  readonly jobs: BackgroundJobs;
  readonly abandoned: AbandonedCalls;
  readonly keptSlots: KeptSlots;
  readonly bodyMemory: BodyMemory;
  readonly knownRuns: KnownRuns;
  readonly redirects: Redirects;
  readonly rejectedEdits: RejectedEdits;
};
