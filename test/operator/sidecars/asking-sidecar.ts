// A sidecar that sends reserve requests to the owners of one shard. It uses the real sidecar code from core/lease, with
// streams to all replicas.

import { createRequestCost } from '../../../core/call/cost.ts';
import { type CostVector, createCostVector } from '../../../core/call/unit.ts';
import type { ReserveReply } from '../../../core/lease/protocol/reserve-messages.ts';
import { ReserveClient } from '../../../core/lease/sidecar/reserve-client.ts';
import { readReply } from '../../../lib/wire/reply-message.ts';
import { toReportMessage } from '../../../lib/wire/report-message.ts';
import type { Owners } from '../../../proto/gen/flyball/v1/control_service_pb.ts';
import { createCall } from '../../core/sample-rules.ts';
import { testClock } from '../../time/test-clock.ts';
import { ControlClient } from './control-client.ts';

const TICK_MS = 20;

type Way = { readonly client: ControlClient; taken: number };

/** A test sidecar that sends reserve requests. */
export class AskingSidecar {
  /** The number of reports sent so far. */
  reports = 0;
  readonly #shard: number;
  readonly #borrower: ReserveClient;
  readonly #hello: { readonly instance: string; readonly name: string; readonly place?: string };
  readonly #ways = new Map<string, Way>();
  readonly #waiting = new Map<number, (answer: ReserveReply) => void>();
  readonly #clock = testClock();
  readonly #ticker = this.#clock.every(TICK_MS, () => this.#tick());

  /** `hello` sets extra fields of its Hello message. Its name defaults to its instance id. */
  constructor(
    instance: string,
    shard: number,
    hello: { readonly name?: string; readonly place?: string } = {},
  ) {
    this.#hello = { name: instance, ...hello, instance };
    this.#shard = shard;
    this.#borrower = new ReserveClient(shard);
  }

  /** Connects to one more replica, by its address. */
  connect(address: string): void {
    const client = new ControlClient(address);
    client.hello(this.#hello);
    this.#ways.set(address, { client, taken: 0 });
  }

  /** Drops every connection. */
  disconnect(): void {
    for (const { client } of this.#ways.values()) client.close();
    this.#ways.clear();
  }

  /** The owner's name, according to the reachable replicas. */
  get owner(): string | undefined {
    return this.#newest?.shards.find(({ shard }) => shard === this.#shard)?.replica;
  }

  /** Reserves one call under these rules, with no timeout. */
  ask(rules: readonly string[]): Promise<ReserveReply> {
    const id = this.#borrower.reserve(
      {
        rules,
        cost: createRequestCost(),
        metering: 'complete',
        call: createCall({ tenant: 'default', pod: this.#hello.name }),
        maxHoldMs: 0,
        callerHash: 1,
      },
      this.#clock.nowMs(),
    );
    return new Promise((resolve) => this.#waiting.set(id, resolve));
  }

  /** Ends a call. By default it is settled as never sent. */
  end(id: number, used: CostVector | undefined = createCostVector()): void {
    this.#borrower.end(id, used);
  }

  close(): void {
    this.#ticker.cancel();
    this.disconnect();
  }

  get #newest(): Owners | undefined {
    const heard = [...this.#ways.values()].flatMap(({ client }) =>
      client.heard.flatMap((message) => (message.case === 'owners' ? [message.value] : [])),
    );
    return heard.toSorted((a, b) => Number(a.revision - b.revision)).at(-1);
  }

  #tick(): void {
    const nowMs = this.#clock.nowMs();
    for (const way of this.#ways.values()) {
      const heard = way.client.heard.slice(way.taken);
      way.taken += heard.length;
      const replies = heard.flatMap((message) =>
        message.case === 'reply' ? [readReply(message.value)] : [],
      );
      for (const answer of replies.flatMap((reply) => this.#borrower.applyReply(reply, nowMs))) {
        this.#waiting.get(answer.id)?.(answer);
        this.#waiting.delete(answer.id);
      }
    }
    const owner = this.#newest?.replicas.find(({ name }) => name === this.owner)?.address ?? '';
    const client = this.#ways.get(owner)?.client;
    if (client !== undefined) this.#report(client, nowMs);
  }

  #report(client: ControlClient, nowMs: number): void {
    for (;;) {
      const report = this.#borrower.takeReport(1, nowMs);
      if (report === undefined) return;
      this.reports += 1;
      client.say({ case: 'report', value: toReportMessage(report) });
    }
  }
}
