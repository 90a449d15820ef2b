// The placeholder that an agent gets instead of a provider's API key.

/** The sidecar replaces it with the real key. No provider accepts it. */
export const KEY_PLACEHOLDER = 'flyball-placeholder';
