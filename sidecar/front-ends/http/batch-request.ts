// HTTP handling for batch requests: uploading the input, creating the batch, polling it, and downloading its results.
// This file is loaded on first use. open-batches.ts shows how these requests relate to each other.
//
// Requests are forwarded unchanged. One that cannot be parsed is denied only if a rule needs its content.

import { STRICT } from '../../../core/call/cost.ts';
import { METERED_UNITS, UNIT_INDEX } from '../../../core/call/unit.ts';
import { type MissingFacts, TOOL_FACTS } from '../../../core/decide/missing-facts.ts';
import { inSlices, type Steps } from '../../../lib/runtime/slices.ts';
import { anthropicBatches } from '../../protocol/anthropic/batches.ts';
import type { BatchApi } from '../../protocol/batch/batch-api.ts';
import { toDetails } from '../../protocol/batch/batch-bill.ts';
import { meterBatch, toBatchCall } from '../../protocol/batch/batch-cost.ts';
import {
  type BatchInput,
  type InputEstimator,
  type InputSummary,
  type UnreadableInput,
  unreadable,
} from '../../protocol/batch/batch-input.ts';
import { MAX_OBJECT_BYTES, ObjectReader } from '../../protocol/batch/batch-readers.ts';
import type { BatchRoute } from '../../protocol/batch/batch-route.ts';
import { type JsonObject, mapsOf, textOf } from '../../protocol/json/json.ts';
import { openaiBatches } from '../../protocol/openai/batches.ts';
import type { BatchApiName, UsageReader } from '../../protocol/protocol.ts';
import { readerFor } from '../../protocol/read-response/encoded-reader.ts';
import { EditedResponse } from '../../protocol/response/edited-response.ts';
import { batchStep } from '../../steps/batches.ts';
import { fieldValue } from '../../transport/http1/fields.ts';
import { clientUrlOf } from './client-url.ts';
import type { ModelCallHost, ReadExtras } from './model-call.ts';
import { OpenBatches } from './open-batches.ts';
import { readWholeBody } from './parsed-body.ts';
import type { ProxiedRequest } from './proxied-request.ts';
import type { ProxyContext } from './proxy-context.ts';
import { type BatchHooks, NOT_READ } from './read-request.ts';

const OFFERS_TOOLS: MissingFacts = {
  facts: TOOL_FACTS,
  why: 'The batch offers tools, and its results cannot be checked: remove the tools, or send those requests one by one.',
};

const APIS: Readonly<Record<BatchApiName, BatchApi>> = { anthropic: anthropicBatches, openai: openaiBatches };

const NOT_SEEN = unreadable(
  "Flyball has not seen the batch's input file since this policy became active: upload it again through Flyball (files.create), and use the new id.",
);

const NO_STORE = unreadable(
  "Flyball cannot look up the batch's input file, because its store of open jobs is unavailable: the sidecar's log has the cause.",
);

const RULES_CHANGED = unreadable('The policies changed while the batch was held: send it again.');

/** Matches the path prefix before the batch API's own path, such as `/@agent/anthropic/v1`. */
const PATH_PREFIX = /^[\w./@:-]*(?=\/messages\/batches)/;

/** The sidecars that have already logged a warning about an unmetered batch. */
const warned = new WeakSet<ProxyContext>();

type BatchHost = Pick<ModelCallHost, 'decide' | 'deny' | 'room'>;

/** A request body after reading. `sent` is undefined if the body is too large to buffer and must still be streamed. */
type ConsumedBody = { readonly sent: Buffer | undefined; readonly extras: ReadExtras };

export class BatchRequest {
  readonly #context: ProxyContext;
  readonly #request: ProxiedRequest;
  readonly #route: BatchRoute;
  readonly #host: BatchHost;
  readonly #api: BatchApi;
  readonly #batches: OpenBatches;

  constructor(context: ProxyContext, request: ProxiedRequest, route: BatchRoute, host: BatchHost) {
    this.#context = context;
    this.#request = request;
    this.#route = route;
    this.#host = host;
    this.#api = APIS[route.api];
    this.#batches = new OpenBatches(context, request.upstream, this.#api);
  }

  /** Reads the data needed for the decision, then passes the request to its host to decide. */
  async start(): Promise<void> {
    const { kind, id } = this.#route;
    switch (kind) {
      case 'upload':
        return this.#upload();
      case 'create':
        return this.#create();
      case 'status':
        return this.#poll(id);
      case 'list':
        return this.#list();
      case 'results':
        return this.#pass(await this.#batches.readerOfBatch(id));
      case 'file':
        return this.#pass(await this.#batches.readerOfFile(id));
    }
  }

  /** Whether any rule, enforced or Shadow, needs the cost or the tools of a batch. */
  get #isNeeded(): boolean {
    const { policies, readsToolCallsInResponses } = this.#context.governor.active;
    return readsToolCallsInResponses || policies.rules.some(({ unit }) => METERED_UNITS.has(unit));
  }

  #upload(): void {
    const { readUpload } = this.#api;
    if (readUpload === undefined || !this.#isNeeded) {
      this.#pass(undefined);
      return;
    }
    this.#readBody(
      (body, contentType) => readUpload(body, contentType, this.#estimate),
      (input, body) => this.#pass(input && toUploadReader(this.#batches, input), body),
    );
  }

  #create(): void {
    if (!this.#isNeeded) {
      this.#warnOfUnmetered();
      this.#decideUnread(RULES_CHANGED);
      return;
    }
    this.#readBody(
      (body) => this.#api.readCreation(body, this.#estimate),
      (read, body) => void this.#decideCreation(read, body),
    );
  }

  #warnOfUnmetered(): void {
    if (warned.has(this.#context)) return;
    warned.add(this.#context);
    this.#context.log.warn(
      'batch costs are recorded only under a limit on tokens or dollars; add such a limit (Shadow mode is sufficient)',
    );
  }

  async #decideCreation(read: InputSummary | { readonly file: string }, body: ConsumedBody): Promise<void> {
    const input = 'file' in read ? await this.#inputOf(read.file) : read;
    if (input.kind === 'unreadable') this.#decideUnread(input, body);
    else if (input.models.length === 0) this.#pass(undefined, body);
    else this.#decideBatch(input, body, await this.#context.settlements.hasRoom());
  }

  async #inputOf(file: string): Promise<InputSummary> {
    const input = await this.#batches.recallInput(file);
    return input ?? ((await this.#batches.isStoreAvailable(file)) ? NOT_SEEN : NO_STORE);
  }

  #decideUnread(input: UnreadableInput, body?: ConsumedBody): void {
    this.#request.whyUnmetered = input.why;
    this.#host.decide(
      {
        facts: { ...NOT_READ, body: body?.sent },
        isUnreadable: true,
        missing: { facts: TOOL_FACTS, why: input.why },
      },
      body?.extras,
    );
  }

  #decideBatch(input: BatchInput, { sent, extras }: ConsumedBody, hasRoom: boolean): void {
    const { governor } = this.#context;
    const { prices } = this.#batches;
    const { isRegional } = this.#request.upstream;
    if (!hasRoom) this.#request.whyUnmetered = this.#context.settlements.whyNoRoom;
    const meters = new Map(input.models.map((each) => [each.model, meterBatch(each, prices, isRegional)]));
    this.#host.decide(
      {
        facts: {
          calls: input.models.map((each) => toBatchCall(input, each)),
          stream: false,
          background: true,
          body: sent,
        },
        batch: { meters, ...toCreationHooks(this.#batches, input) },
        missing: input.offersTools ? OFFERS_TOOLS : undefined,
      },
      { ...extras, batch: batchStep(governor) },
    );
  }

  async #poll(id: string): Promise<void> {
    const batch = await this.#batches.find(id);
    // Rewrite URLs for settled batches too. An agent may read the results again, and the sidecar may be its only route
    // to the provider.
    if (batch !== undefined || this.#needsOwnUrls) this.#rewriteUrls();
    const update = (object: JsonObject): void =>
      batch && this.#batches.update(batch, this.#api.toStatus(object));
    this.#pass(batch && (() => new ObjectReader(update)));
  }

  #list(): void {
    const update = ({ data }: JsonObject): void =>
      this.#batches.updateAll(mapsOf(data).map(this.#api.toStatus));
    if (this.#needsOwnUrls) this.#rewriteUrls();
    this.#pass(this.#isNeeded ? () => new ObjectReader(update) : undefined);
  }

  /** Always true for a gateway's caller, whose SDK would otherwise send its token to the provider. */
  get #needsOwnUrls(): boolean {
    return this.#isNeeded || this.#request.messages.request.authenticated?.address !== undefined;
  }

  /**
   * Rewrites the results URL in a batch status. SDKs fetch that absolute URL, which would otherwise bypass the sidecar.
   */
  #rewriteUrls(): void {
    const { rewriteUrls } = this.#api;
    const { target, messages } = this.#request;
    // A client of the forward proxy reaches every URL through the sidecar.
    if (rewriteUrls === undefined || target.isAbsolute) return;
    const base = clientUrlOf(messages.request);
    const [prefix] = PATH_PREFIX.exec(messages.request.target) ?? [];
    if (base === undefined || prefix === undefined) return;
    const edit = (body: Buffer): Buffer => rewriteUrls(body, (path) => `${base}${prefix}${path}`);
    const editing = { edit, maxBytes: MAX_OBJECT_BYTES, room: this.#host.room };
    this.#request.editResponse(new EditedResponse(messages.response, editing));
  }

  /** Decides a request that costs nothing. A successful response passes through the reader, if there is one. */
  #pass(create: (() => UsageReader) | undefined, body?: ConsumedBody): void {
    const batch = create && { createReader: ifSuccessful(create) };
    this.#host.decide({ facts: { ...NOT_READ, body: body?.sent }, batch }, body?.extras);
  }

  /** Parses the body in time slices. If the body is too large, `done` receives the reason instead of a result. */
  #readBody<Result>(
    parse: (body: Buffer, contentType: string) => Steps<Result>,
    done: (result: Result | UnreadableInput, body: ConsumedBody) => void,
  ): void {
    const { maxBodyBytes } = this.#context;
    const { messages } = this.#request;
    const why = `The batch's input is larger than ${maxBodyBytes} bytes: split it, or raise --max-body (FLYBALL_MAX_BODY).`;
    const contentType = fieldValue(messages.request.fields, 'content-type') ?? '';
    readWholeBody(messages, maxBodyBytes, (body) => {
      if (body.kind === 'denied') this.#host.deny(body.denial);
      else if (body.kind === 'too-large') done(unreadable(why), { sent: body.body, extras: {} });
      else {
        const { sent, decoded } = body;
        const extras = { decodedBytes: decoded === sent ? 0 : decoded.length };
        inSlices(parse(decoded, contentType), messages.connection, (result) =>
          done(result, { sent, extras }),
        );
      }
    });
  }

  readonly #estimate: InputEstimator = (call, body) => {
    const request = { stream: false, background: true, body, isRegional: false };
    const { cost } = this.#context.meter.open(
      { ...call, tier: undefined },
      request,
      this.#request.caller.agent,
    );
    return cost[STRICT + UNIT_INDEX.InputTokens] ?? 0;
  };
}

// These are separate functions, so that the returned closures do not retain the request body.

function toUploadReader(batches: OpenBatches, input: InputSummary): () => UsageReader {
  return () =>
    new ObjectReader(({ id }) => {
      if (typeof id === 'string') batches.rememberInput(id, input);
    });
}

function toCreationHooks(batches: OpenBatches, input: BatchInput): BatchHooks {
  let id = '';
  const onCreated = (batch: JsonObject): void => {
    id = textOf(batch.id);
  };
  return {
    createReader: ifSuccessful(() => new ObjectReader(onCreated)),
    keep: (calls, { status }) => {
      if (id !== '')
        batches.open(
          id,
          calls.map(({ allowed }) => allowed),
          toDetails(input),
          status,
        );
      return id !== '';
    },
  };
}

/** Creates a reader only for a successful response. A partial response (206) is not read. */
function ifSuccessful(create: () => UsageReader): BatchHooks['createReader'] {
  return (head) => (head.status >= 200 && head.status <= 202 ? readerFor(head, create(), false) : undefined);
}
