// A replica's connections to its hub. It opens one connection to each hub replica that it leases budget from.

import { join } from 'node:path';
import { create } from '@bufbuild/protobuf';
import { Client, type MethodDefinition, status } from '@grpc/grpc-js';
import { parseJsonText } from '../../core/common/json-text.ts';
import type { Draw, DrawReply } from '../../core/lease/protocol/chunk-messages.ts';
import { toCopiesData } from '../../core/stops/hub-stops.ts';
import { parseActions, type StopAction } from '../../core/stops/stop-action.ts';
import type { Clock } from '../../lib/runtime/clock.ts';
import { withSocketCleanup } from '../../lib/runtime/grpc-cleanup.ts';
import { toConnectionError } from '../../lib/runtime/grpc-connection-error.ts';
import type { Log, LogFields } from '../../lib/runtime/log.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { readTextFileSync } from '../../lib/runtime/text-file.ts';
import { CHANNEL_OPTIONS, readCertificates } from '../../lib/wire/channel.ts';
import { readDrawReply, toChunkMessage } from '../../lib/wire/draw-message.ts';
import { toDefinition } from '../../lib/wire/service-definition.ts';
import {
  ControlService,
  DrawRequestSchema,
  SyncStopsRequestSchema,
} from '../../proto/gen/flyball/v1/control_service_pb.ts';
import type { CertificateSources } from '../certificate-metrics.ts';
import { DrawFailures, type HubOutage } from './draw-failures.ts';
import type { HubSettings } from './hub-settings.ts';
import type { StopReport } from './hub-stops.ts';

const DRAW = toDefinition(ControlService.method.draw);
const SYNC_STOPS = toDefinition(ControlService.method.syncStops);
const DEADLINE_MS = 2_000;

/** A failed connection is kept for this long, so that the shards do not each open a new one. */
const REOPEN_MS = 1_000;

/** The same warning is logged at most this often. */
const QUIET_MS = 60_000;

const DENIAL_MESSAGES = {
  unknown: 'budget not found on the hub: use the same names, unit, per, period and scope on both sides',
  period: "a budget's period ends at a different time on the hub: check timeZone and both clocks",
  overflow: 'the hub has reached its maximum number of budget keys',
};

const NO_CONNECTION =
  "failed to connect to the hub: check that it is running and reachable at this address, and that each side trusts the other's CA";

const OUTDATED = 'the hub is older than version 0.7: upgrade it';

/** A snapshot of the link. `outage` is undefined while requests succeed. */
export type HubLinkState = { readonly url: string; readonly outage: HubOutage | undefined };

export class HubLink {
  readonly #address: string;
  readonly #folder: string;
  readonly #log: Log;
  readonly #clock: Clock;
  readonly #failures = new DrawFailures();
  /** The connections, by HOST:PORT. */
  readonly #clients = new Map<string, Promise<Client>>();
  /** The hub replica that last replied for each shard. */
  readonly #owners = new Map<number, string>();
  readonly #warned = new Set<string>();
  /** True while the hub lacks `SyncStops`. Nothing is leased from it then, as in an outage. */
  #isOutdated = false;

  private constructor(url: URL, folder: string, log: Log, clock: Clock) {
    this.#address = `${url.hostname}:${url.port || 443}`;
    this.#folder = folder;
    this.#log = log;
    this.#clock = clock;
  }

  /**
   * Creates the link without connecting, or returns undefined if no hub is configured.
   *
   * @throws Problem (INVALID) for invalid settings or files.
   */
  static async open(
    { hubUrl, hubTls, clusters }: HubSettings,
    log: Log,
    clock: Clock,
  ): Promise<HubLink | undefined> {
    if (hubUrl === undefined && hubTls === undefined) return undefined;
    if (clusters !== undefined)
      throw new Problem(
        'INVALID',
        '--clusters cannot be combined with --hub: a hub cannot have a parent hub',
      );
    if (hubUrl?.protocol !== 'https:' || hubTls === undefined)
      throw new Problem('INVALID', '--hub (as https://HOST:PORT) and --hub-tls must be used together');
    const link = new HubLink(hubUrl, hubTls, log, clock);
    (await link.#connect(link.#address)).close();
    return link;
  }

  get state(): HubLinkState {
    return { url: `https://${this.#address}`, outage: this.#failures.outage(this.#clock.nowMs()) };
  }

  /** The certificates that the next connection will use. */
  get certificates(): CertificateSources {
    const read = (name: string) => () => readTextFileSync(join(this.#folder, name));
    return { 'hub-client': read('tls.crt'), 'hub-ca': read('ca.crt') };
  }

  /**
   * Sends a lease request to the hub. On failure, logs it and returns undefined; the hub may still have applied the
   * request. Never rejects.
   */
  async draw(draw: Draw): Promise<DrawReply | undefined> {
    let address = this.#owners.get(draw.shard) ?? this.#address;
    try {
      if (this.#isOutdated) throw new Problem('UNSUPPORTED', OUTDATED);
      const request = {
        message: create(DrawRequestSchema, { ...draw, chunks: draw.chunks.map(toChunkMessage) }),
      };
      let response = await this.#call(address, DRAW, request);
      if (response.owner !== '') {
        address = response.owner;
        response = await this.#call(address, DRAW, request);
      }
      if (response.owner !== '') throw new Problem('UNAVAILABLE', 'the shard is moving to another owner');
      this.#owners.set(draw.shard, address);
      const reply = readDrawReply(response);
      for (const { name, refusal } of reply.chunks)
        if (refusal !== undefined) this.#warn(DENIAL_MESSAGES[refusal], { limit: name.ruleId });
      this.#failures.succeeded(draw.shard);
      return reply;
    } catch (error) {
      this.#owners.delete(draw.shard);
      const { code, message, details = message } = error as Error & { code?: unknown; details?: string };
      const isCut = code === status.UNAVAILABLE;
      const problem = toConnectionError(details);
      // Omit the details of a timeout. They differ every time, so each request would rewrite the status of policies.
      const cause =
        code === status.DEADLINE_EXCEEDED ? `no response within ${DEADLINE_MS / 1_000} s` : problem;
      this.#failures.failed(draw.shard, cause, this.#clock.nowMs());
      this.#warn(isCut ? NO_CONNECTION : 'failed to draw from the hub', { address, problem }, code);
      return undefined;
    }
  }

  /** Returns the hub's stops and resumes that this cluster lacks. On failure, logs it and returns none. Never rejects. */
  async syncStops({ isSaved, ...copies }: StopReport): Promise<StopAction[]> {
    const address = this.#address;
    const message = create(SyncStopsRequestSchema, {
      copies: JSON.stringify(toCopiesData(copies)),
      isSaved,
    });
    try {
      const { actions } = await this.#call(address, SYNC_STOPS, { message });
      this.#isOutdated = false;
      return parseActions(parseJsonText(actions));
    } catch (error) {
      const { code, message, details = message } = error as Error & { code?: unknown; details?: string };
      this.#isOutdated = code === status.UNIMPLEMENTED;
      const problem = this.#isOutdated ? OUTDATED : toConnectionError(details);
      this.#warn("failed to read the hub's stops: keeping the known ones", { address, problem }, code);
      return [];
    }
  }

  close(): void {
    for (const [address, client] of this.#clients) this.#drop(address, client);
  }

  async #call<Request, Response>(
    address: string,
    method: MethodDefinition<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const opening = this.#clients.get(address) ?? this.#connect(address);
    this.#clients.set(address, opening);
    const { path, requestSerialize, responseDeserialize } = method;
    try {
      const client = await opening;
      // biome-ignore lint/plugin: the gRPC library compares a deadline with the real clock.
      const terms = { deadline: Date.now() + DEADLINE_MS };
      return await new Promise((resolve, reject) => {
        client.makeUnaryRequest(
          path,
          requestSerialize,
          responseDeserialize,
          request,
          terms,
          (error, reply) => (reply === undefined ? reject(error) : resolve(reply)),
        );
      });
    } catch (error) {
      this.#clock.after(REOPEN_MS, () => this.#drop(address, opening)).unref();
      throw error;
    }
  }

  async #connect(address: string): Promise<Client> {
    const file = (name: string): string => join(this.#folder, name);
    const { credentials, options } = await readCertificates(
      [file('ca.crt'), file('tls.crt'), file('tls.key')],
      new URL(`https://${address}`).hostname.replace(/^\[|\]$/g, ''),
      () => `ca.crt, tls.crt and tls.key in ${this.#folder} must be valid certificates and a matching key`,
    );
    return new Client(address, withSocketCleanup(credentials), { ...CHANNEL_OPTIONS, ...options });
  }

  #drop(address: string, opening: Promise<Client>): void {
    if (this.#clients.get(address) !== opening) return;
    this.#clients.delete(address);
    opening.then((client) => client.close()).catch(() => undefined);
  }

  #warn(message: string, fields: LogFields, kind: unknown = fields.limit): void {
    const key = `${message} ${kind}`;
    if (this.#warned.has(key)) return;
    this.#warned.add(key);
    this.#clock.after(QUIET_MS, () => this.#warned.delete(key)).unref();
    this.#log.warn(message, fields);
  }
}
