// The HTTP header size limit, which is the same on every hop of a call.

/** Maximum size of a request or response head: the start line plus all header lines. */
export const MAX_HEAD_BYTES = 64 * 1_024;
