// The placeholder that an agent gets instead of a provider's API key.

/** The placeholder key. The sidecar replaces it with the real key, and no provider accepts it. */
export const KEY_PLACEHOLDER = 'flyball-placeholder';
