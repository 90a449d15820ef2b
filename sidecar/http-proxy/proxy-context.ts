// What every request through the HTTP proxy works with.

import type { CallContext } from '../call/call-context.ts';
import type { Families } from '../identity/families.ts';
import type { HeaderRoles } from '../identity/header-roles.ts';
import type { UserTokens } from '../identity/user-tokens.ts';
import type { Meter } from '../meter/meter.ts';
import type { PriceLookup } from '../meter/price-lookup.ts';
import type { RecordStore } from '../model-tools/record-store.ts';
import type { RunawayWatch } from '../runaways/runaway-watch.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { OwnRoutes } from '../views/own-views.ts';
import type { BackgroundJobs } from './background-jobs.ts';
import type { HeldBodies } from './held-bodies.ts';
import type { Cancellation } from './mcp-ending.ts';
import type { PersonRoutes } from './person-routes.ts';
import type { Redirects } from './redirects.ts';

/** What every exchange needs. */
export type ProxyContext = CallContext & {
  readonly meter: Meter;
  readonly priceOf: PriceLookup;
  readonly own: OwnRoutes;
  readonly person?: PersonRoutes | undefined;
  readonly userTokens: UserTokens;
  readonly maxBodyBytes: number;
  /** Tool calls that were taken out of the answers of models. */
  readonly withheld: RecordStore;
  readonly runaways?: RunawayWatch;
  /** Told the `User-Agent` of each request. */
  readonly clientSeen?: ((userAgent: string | undefined) => void) | undefined;
  readonly headerRoles: HeaderRoles;
  readonly jobs: BackgroundJobs;
  readonly heldBodies: HeldBodies;
  readonly redirects: Redirects;
  readonly families: Families;
  /** Upstreams that refuse to be asked for the usage of a stream. */
  readonly usageRefusers: WeakSet<Upstream>;
  /** A tool server gets what looks like a model call, while a rule needs the answers of models. */
  warnOfUnreadModel(upstream: Upstream): void;
  /** Ends these open requests as if their callers had left. */
  cancel(isCancelled: Cancellation): void;
};
