// The time as the page shows it, and whether anybody looks.

import { computed, signal } from '@preact/signals';

/** The browser's clock, to the second. */
export const browserMs = signal(Date.now());
export const isVisible = signal(!document.hidden);
const aheadMs = signal(0);

/** The server's clock: "in 18 min" holds on a machine whose own is wrong. */
export const nowMs = computed(() => browserMs.value + aheadMs.value);

/** Tells what time the server has. */
export function setClock(at: string): void {
  browserMs.value = Date.now();
  aheadMs.value = Date.parse(at) - browserMs.value;
}

export function startClock(): void {
  const tick = (): void => {
    isVisible.value = !document.hidden;
    if (isVisible.value) browserMs.value = Date.now();
  };
  setInterval(tick, 1_000);
  document.addEventListener('visibilitychange', tick);
}
