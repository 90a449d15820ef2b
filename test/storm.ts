/** How many calls a storm aborts. `make storms` raises it to 10,000. */
export const ABORTS = Number(process.env.ABORTS ?? 400);
