// The time that the page shows, and whether the tab is visible.

import { computed, signal } from '@preact/signals';

/** The browser's clock, to the second. */
export const browserMs = signal(Date.now());
export const isVisible = signal(!document.hidden);
const aheadMs = signal(0);

/** The server's clock, so that "in 18 min" is right even if the browser's clock is wrong. */
export const nowMs = computed(() => browserMs.value + aheadMs.value);

/** Sets the server's current time. */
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
