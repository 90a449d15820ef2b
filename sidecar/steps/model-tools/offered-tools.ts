// What a sidecar tells its host process about the tools of a model request.

import type { Offer } from '../../protocol/tool-calls/tool-dialect.ts';
import type { RequestOffers } from './offer-cache.ts';

/** The tools of one request. `removed` are those of its `offers` that a rule kept from the model. */
export type OfferedTools = Omit<RequestOffers, 'defaults'> & {
  readonly removed: readonly Offer[];
  readonly body: Buffer;
};

/** Called on the request path, so it must not throw. */
export type OnToolsOffered = (tools: OfferedTools) => void;
