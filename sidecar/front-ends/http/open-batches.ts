// Tracks the batches of one upstream as open jobs (sidecar/jobs/). Stored notes link the requests of a
// batch:
//
//   upload ─(note: summary of the input)→ creation ─(job)→ status ─(note: batch of the result file)→ results
//
// Each of these requests may be handled by a different process.

import * as z from 'zod/mini';
import { parseJsonText } from '../../../core/common/json-text.ts';
import { JOB_FORMAT } from '../../../core/jobs/job.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import { type JobSettlements, toJobStoreKey } from '../../jobs/job-settlements.ts';
import type { BatchApi, BatchStatus } from '../../protocol/batch/batch-api.ts';
import {
  BATCH_DETAILS,
  BatchBill,
  type BatchDetails,
  type StartedBatch,
} from '../../protocol/batch/batch-bill.ts';
import { INPUT_SUMMARY, type InputSummary } from '../../protocol/batch/batch-input.ts';
import { ResultsReader } from '../../protocol/batch/batch-readers.ts';
import type { PriceSource } from '../../protocol/meter/prices.ts';
import type { UsageReader } from '../../protocol/protocol.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ProxyContext } from './proxy-context.ts';

const INPUT_NOTE = z.object({ format: z.literal(JOB_FORMAT), input: INPUT_SUMMARY });
const RESULTS_NOTE = z.object({ format: z.literal(JOB_FORMAT), batch: z.string(), results: z.number() });

/** A batch that has not been settled. */
export type OpenBatch = StartedBatch & { readonly id: string };

/** Creates the reader that settles a batch from its results. */
export type CreateResultsReader = () => UsageReader;

/**
 * The store lookups that are still running for the batch lists that this process has forwarded. The notes for those
 * batches exist only after the lookups finish.
 */
const listLookups = new WeakMap<JobSettlements, Promise<unknown>>();

export class OpenBatches {
  /** The prices of batches at this upstream. */
  readonly prices: PriceSource;
  readonly #context: Pick<ProxyContext, 'settlements'>;
  readonly #upstream: Upstream;
  readonly #api: BatchApi;

  constructor(context: Pick<ProxyContext, 'settlements' | 'prices'>, upstream: Upstream, api: BatchApi) {
    this.#context = context;
    this.#upstream = upstream;
    this.#api = api;
    // Other sellers have a placeholder price until a response corrects it, which a batch's status may never do.
    const seller = upstream.seller?.billing === 'list' ? upstream.seller : undefined;
    this.prices = {
      of: (model, call) => context.prices.of(model, { ...call, seller }),
      wallMs: (agoMs) => context.prices.wallMs(agoMs),
    };
  }

  rememberInput(file: string, input: InputSummary): void {
    this.#context.settlements.remember(this.#keyOf(file), { format: JOB_FORMAT, input });
  }

  /** The summary of an uploaded file; undefined if none is stored. */
  async recallInput(file: string): Promise<InputSummary | undefined> {
    return INPUT_NOTE.safeParse(await this.#recall(file)).data?.input;
  }

  /** Checks that the store is available by looking up this id. */
  async isStoreAvailable(id: string): Promise<boolean> {
    return (await this.#context.settlements.stateOf(this.#keyOf(id))) !== undefined;
  }

  /**
   * Stores a batch that the provider has accepted, and ends the batch's calls at their reserved amounts. `status` is
   * the status of the provider's response.
   */
  open(id: string, calls: readonly AllowedCall[], details: BatchDetails, status: number): void {
    const deferred = calls.map((call) => ({ call, stored: call.toChargedCall(details) }));
    const [first, ...others] = deferred.map(({ stored }) => stored);
    if (first === undefined) return;
    this.#context.settlements.open(this.#keyOf(id), { id, calls: [first, ...others] }, calls[0]?.ranMs ?? 0);
    for (const { call, stored } of deferred) call.defer(stored.estimate, status);
  }

  /** The open batch with this id; undefined if it is unknown or settled, or if the store does not reply. */
  async find(id: string): Promise<OpenBatch | undefined> {
    const job = await this.#context.settlements.find(this.#keyOf(id));
    const details = BATCH_DETAILS.safeParse(job?.calls[0].details).data;
    if (job === undefined || details === undefined) return undefined;
    const models = job.calls.map(({ caller }) => caller.model);
    return { id, models, details, startedMs: job.startedMs, isRegional: this.#upstream.isRegional };
  }

  /**
   * Settles a batch if its status reports the full cost. Otherwise records the result file from which the cost will be
   * read.
   */
  update(batch: OpenBatch, { id, billedRequests, total, resultFile }: BatchStatus): void {
    if (id !== batch.id || billedRequests === undefined) return;
    const { settlements } = this.#context;
    const bill = new BatchBill(batch, this.prices);
    if (billedRequests === 0 || (total !== undefined && bill.addTotal(total))) this.#settle(id, bill);
    else if (resultFile !== undefined)
      settlements.remember(this.#keyOf(resultFile), {
        format: JOB_FORMAT,
        batch: id,
        results: billedRequests,
      });
  }

  /** Calls `update` for each open batch in a list response. */
  updateAll(statuses: readonly BatchStatus[]): void {
    const { settlements } = this.#context;
    const lookups = statuses
      .filter(({ billedRequests }) => billedRequests !== undefined)
      .map(async (status) => {
        const batch = await this.find(status.id);
        if (batch !== undefined) this.update(batch, status);
      });
    listLookups.set(
      settlements,
      Promise.all([listLookups.get(settlements), ...lookups]).then(() => undefined),
    );
  }

  /**
   * Returns a reader factory for the results of batch `id` (one line per request), or undefined if the batch is not
   * open.
   */
  async readerOfBatch(id: string): Promise<CreateResultsReader | undefined> {
    const batch = await this.find(id);
    return batch && (() => this.#toReader(batch, batch.details.requests));
  }

  /**
   * Returns a reader factory for a file's content, or undefined unless the file contains the results of an open batch.
   */
  async readerOfFile(file: string): Promise<CreateResultsReader | undefined> {
    await listLookups.get(this.#context.settlements);
    const note = RESULTS_NOTE.safeParse(await this.#recall(file)).data;
    const batch = note && (await this.find(note.batch));
    return note && batch && (() => this.#toReader(batch, note.results));
  }

  /**
   * Creates a reader for the results. It counts them, so that it detects a truncated file regardless of how the
   * transfer ended.
   */
  #toReader(batch: OpenBatch, expectedResults: number): UsageReader {
    const bill = new BatchBill(batch, this.prices);
    return new ResultsReader({
      api: this.#api,
      endpoint: batch.details.endpoint,
      onUsage: (usage) => bill.addRequest(usage),
      onEnd: (results) => {
        if (results !== undefined && results >= expectedResults) this.#settle(batch.id, bill);
      },
    });
  }

  #settle(id: string, { usage }: BatchBill): void {
    this.#context.settlements.settle(this.#keyOf(id), () => usage);
  }

  async #recall(file: string): Promise<unknown> {
    return parseJsonText((await this.#context.settlements.recall(this.#keyOf(file))) ?? '');
  }

  #keyOf(id: string): string {
    return toJobStoreKey(this.#upstream, id);
  }
}
