// A reservation made by a gRPC client.

import type { Timer } from '../../../lib/runtime/clock.ts';
import type { AllowedCall } from '../../call/allowed-call.ts';
import type { OpenCall, OpenCalls } from '../../call/open-calls.ts';
import type { MeteredTool } from '../../protocol/meter/tool-meter.ts';

/** What a call was charged before it ran. Each amount is undefined if the caller did not declare it. */
export type ReservedAmounts = {
  readonly inputTokens: number | undefined;
  readonly outputTokens: number | undefined;
  readonly costMicros: number | undefined;
};

/** The state of an allowed call. `place` is its index in the connection's `bound` collection. */
export type Reservation = OpenCall & {
  /** The row index in the reservation table. */
  at: number;
  readonly allowed: AllowedCall;
  readonly reserved: ReservedAmounts;
  /** For a tool call: the meter that records its run time. */
  readonly tool: MeteredTool | undefined;
  readonly connection: GrpcConnection;
  /** The expiry timer, or undefined if the reservation ends with its connection. */
  ttlTimer: Timer | undefined;
};

/** One client connection and its reservations. */
export type GrpcConnection = {
  readonly id: number;
  isOpen: boolean;
  /** The number of open reservations and undecided calls on this connection. */
  claims: number;
  /** The reservations that end when this connection closes. */
  readonly bound: OpenCalls<Reservation>;
};
