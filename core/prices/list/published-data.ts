// The genai-prices data, in a separate module that the bundle loads on first use.

import published from '../data/published.json' with { type: 'json' };

/**
 * Each `PublishedProvider`, by id. In the bundled build, every access parses the data again, so that only providers in
 * use occupy memory.
 */
export const PUBLISHED: Readonly<Record<string, unknown>> = published;
