// The LiteLLM data, in a separate module that the bundle loads on first use.

import overlays from '../data/overlays.json' with { type: 'json' };

/** The `Overlay` of each price list, by list id. In the bundled build, every access parses the data again. */
export const OVERLAYS: Readonly<Record<string, unknown>> = overlays;
