/** The number of calls that an abort storm test cancels. `make storms` raises it to 10,000. */
export const ABORTS = Number(process.env.ABORTS ?? 400);
