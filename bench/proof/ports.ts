// Finds ports for programs that need their port before they start.

import { findFreePort } from '../../examples/cluster/cluster.ts';

const given = new Set<number>();

/** A port that is free now and that no earlier call has returned. */
export async function newPort(): Promise<number> {
  for (;;) {
    const port = await findFreePort();
    if (given.has(port)) continue;
    given.add(port);
    return port;
  }
}
