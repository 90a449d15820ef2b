// The data of LiteLLM. It has a module of its own, which the bundle loads on first use.

import overlays from '../data/overlays.json' with { type: 'json' };

/** By the id of a list, its `Overlay`. In the bundle each read parses it again. */
export const OVERLAYS: Readonly<Record<string, unknown>> = overlays;
