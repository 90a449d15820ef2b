// The LiteLLM data, in a separate module that the bundle loads on first use.

import overlays from '../data/overlays.json' with { type: 'json' };

/** `Overlay` by list id. In the bundle, each access parses it again. */
export const OVERLAYS: Readonly<Record<string, unknown>> = overlays;
