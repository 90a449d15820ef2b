// A reservation that a gRPC client holds.

import type { AllowedCall } from '../call/allowed-call.ts';
import type { OpenCall, OpenCalls } from '../call/open-calls.ts';
import type { MeteredTool } from '../meter/tool-meter.ts';

/** What a call was charged for before it ran; undefined where it did not say. */
export type ReservedAmounts = {
  readonly inputTokens: number | undefined;
  readonly outputTokens: number | undefined;
  readonly costMicros: number | undefined;
};

/** What is known of an allowed call. `place` is its place among those bound to its connection. */
export type Reservation = OpenCall & {
  /** Where it stands in the book. */
  at: number;
  readonly allowed: AllowedCall;
  readonly reserved: ReservedAmounts;
  /** Of a call of a tool: who is told how long it ran. */
  readonly tool: MeteredTool | undefined;
  readonly connection: Connection;
  /** Undefined: it ends with its connection. */
  ttlTimer: NodeJS.Timeout | undefined;
};

/** One connection and what was asked for on it. */
export type Connection = {
  readonly id: number;
  isOpen: boolean;
  /** Reservations that were asked for on it and are not over. */
  claims: number;
  /** Those that end with it. */
  readonly bound: OpenCalls<Reservation>;
};
