// Sidecars that shut down cleanly and are replaced, as the pods of Jobs are.

import type { SharedWorld } from './shared-world.ts';

/**
 * Replaces one of the sidecars `among` every `everyMs` on average, whatever else happens in the world. Returns a function
 * that stops this.
 */
export function keepReplacing(world: SharedWorld, among: readonly number[], everyMs = 20_000): () => void {
  const { agenda, choices } = world;
  let isOn = true;
  const next = (): void =>
    agenda.at(agenda.nowMs + choices.between(1, 2 * everyMs), () => {
      if (!isOn) return;
      world.replace(choices.pick(among));
      next();
    });
  if (among.length > 0) next();
  return () => {
    isOn = false;
  };
}
