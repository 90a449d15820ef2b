// A logger that discards everything.

import type { Log } from '../lib/runtime/log.ts';

export const SILENT: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};
