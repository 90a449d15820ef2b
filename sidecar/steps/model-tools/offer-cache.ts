// Caches the tools of recent requests. An agent offers the same tools in every turn, and parsing their schemas would be
// the most expensive part of applying tool rules. Rules are still applied to each tool of each request.

import type { Defaults } from '../../../core/call/argument-defaults.ts';
import { BoundedMap } from '../../../core/common/bounded-map.ts';
import type { DocumentReads, RequestDocument } from '../../protocol/tool-calls/request-document.ts';
import type { Offer } from '../../protocol/tool-calls/tool-dialect.ts';
import type { ToolSet } from './tool-set.ts';

/**
 * Maximum number of tool lists per scope. More than one is needed, because subagents and side requests offer different
 * tools.
 */
const MAX_ENTRIES_PER_SCOPE = 4;
/** Maximum cache size in JSON characters, or about 5,000 tools. */
const MAX_WEIGHT = 2 ** 20;
const ENTRY_WEIGHT = 512;

/** The tools of one request. */
export type RequestOffers = {
  readonly offers: readonly Offer[];
  /** The analyzed tools; undefined if no policy restricts actions. */
  readonly toolSet: ToolSet | undefined;
  /** The default arguments in the schema of each offer. */
  readonly defaults: readonly (Defaults | undefined)[];
};

type Entry = RequestOffers & { readonly reads: DocumentReads; readonly weight: number };

/** Caches tools by scope. A scope identifies the caller, the API and anything else that affects a request's tools. */
export class OfferCache {
  /** The entries of a scope are newest first. */
  readonly #scopes = new BoundedMap<readonly Entry[]>(MAX_WEIGHT, (entries) =>
    entries.reduce((sum, { weight }) => sum + weight, 0),
  );

  /**
   * Returns the cached tools of an earlier request, if every field read from that request is the same in this one.
   * Cached tools have no schemas or descriptions.
   */
  find(scope: string, request: RequestDocument): RequestOffers | undefined {
    return this.#scopes.get(scope)?.find(({ reads }) => request.matches(reads));
  }

  /** Caches the tools that were read from `request` since `trackReads` was called. */
  add(scope: string, request: RequestDocument, { offers: given, toolSet, defaults }: RequestOffers): void {
    const reads = given.length > 0 ? request.trackedReads() : undefined;
    if (reads === undefined) return;
    const offers = given.map(({ schema: _schema, description: _description, ...offer }) => offer);
    const kept = [scope, offers, toolSet, defaults, [...(toolSet?.parameters ?? [])]];
    const weight = ENTRY_WEIGHT + JSON.stringify(kept).length;
    if (weight > MAX_WEIGHT / MAX_ENTRIES_PER_SCOPE) return;
    const entries = [{ offers, toolSet, defaults, reads, weight }, ...(this.#scopes.get(scope) ?? [])];
    this.#scopes.setNewest(scope, entries.slice(0, MAX_ENTRIES_PER_SCOPE));
  }
}
