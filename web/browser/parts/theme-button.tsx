// The dark/light theme toggle. Follows the system theme until the user chooses one.

const KEY = 'flyball-theme';
const { dataset } = document.documentElement;

/** Applies the saved theme preference. */
export function restoreTheme(): void {
  withStorage((storage) => {
    dataset.theme = storage.getItem(KEY) ?? '';
  });
}

export function ThemeButton() {
  return (
    <button type="button" class="icon" aria-label="Toggle dark mode" onClick={toggleTheme}>
      <svg width="16" height="16" aria-hidden="true">
        <circle cx="8" cy="8" r="6.5" fill="none" stroke="currentColor" stroke-width="1.5" />
        <path d="M8 1.5a6.5 6.5 0 0 1 0 13z" fill="currentColor" />
      </svg>
    </button>
  );
}

function toggleTheme(): void {
  const isDark = dataset.theme
    ? dataset.theme === 'dark'
    : matchMedia('(prefers-color-scheme: dark)').matches;
  const theme = isDark ? 'light' : 'dark';
  dataset.theme = theme;
  withStorage((storage) => storage.setItem(KEY, theme));
}

function withStorage(callback: (storage: Storage) => void): void {
  try {
    callback(localStorage);
  } catch {
    // A browser may block storage for this site. The choice then lasts until the page is left.
  }
}
