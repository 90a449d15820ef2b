// The genai-prices data, in a separate module that the bundle loads on first use.

import published from '../data/published.json' with { type: 'json' };

/** `PublishedProvider` by id. In the bundle, each access parses it again, so only those in use occupy memory. */
export const PUBLISHED: Readonly<Record<string, unknown>> = published;
