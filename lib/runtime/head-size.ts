// The size of an HTTP head, which is the same on every hop of a call.

/** The largest head of a request or response: its first line and all header lines, however many. */
export const MAX_HEAD_BYTES = 64 * 1_024;
