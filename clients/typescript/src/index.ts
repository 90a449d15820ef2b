// Applies a Flyball sidecar's limits to tools that make no HTTP calls. See
// docs/guides/your-own-code.md#limit-a-function in the Flyball repository.

export { type Backpressure, DeniedError, type DenyClass } from './denied-error.ts';
export { type LimitedOptions, limited } from './limited.ts';
export { reportUsage, type Usage } from './usage.ts';
