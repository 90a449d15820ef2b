// Browsers lose focus when the focused element is moved or removed, which sends keyboard navigation back to the top of
// the page.

/**
 * Restores focus when it is lost. If the focused element was removed, focuses the heading of the nearest remaining
 * ancestor.
 */
export function keepFocus(root: HTMLElement): void {
  let path: readonly HTMLElement[] = [];
  root.addEventListener('focusin', (event) => {
    path = event.composedPath().filter((each) => each instanceof HTMLElement);
  });
  new MutationObserver((changes) => {
    const isDropped = changes.some(({ removedNodes }) =>
      path.some((each) => Array.from(removedNodes).includes(each)),
    );
    if (!isDropped || document.activeElement !== document.body) return;
    const [focused, ...around] = path;
    const headings = around.map((part) => part.querySelector<HTMLElement>(':is(h1, h2)[tabindex]'));
    [focused, ...headings].find((each) => each?.isConnected)?.focus({ preventScroll: true });
  }).observe(root, { childList: true, subtree: true });
}
