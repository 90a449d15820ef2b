// The data of genai-prices. It has a module of its own, which the bundle loads on first use.

import published from '../data/published.json' with { type: 'json' };

/** By id, a `PublishedProvider`. In the bundle each read parses it again, so only those in use take memory. */
export const PUBLISHED: Readonly<Record<string, unknown>> = published;
