// What an agent holds in place of the key of a provider.

/** The sidecar replaces it by the key. No provider accepts it. */
export const KEY_PLACEHOLDER = 'flyball-placeholder';
