// A log that nobody reads.

import type { Log } from '../lib/runtime/log.ts';

export const SILENT: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
