// Puts tools that make no HTTP call under the limits of a Flyball sidecar. See docs/guides/your-own-code.md#limit-a-function of Flyball.

export { type Backpressure, DeniedError, type DenyClass } from './denied-error.ts';
export { type LimitedOptions, limited } from './limited.ts';
export { reportUsage, type Usage } from './usage.ts';
