// The layout of `use.db`, which has the usage of budgets, slow rates and always-on limits.
//
// Processes of different versions may use the file at the same time. They ignore tables and columns that they do not
// know, so additions leave the format unchanged.

import type { SqliteLayout } from '../sqlite-connection.ts';

const BUCKET = 'rule_id TEXT NOT NULL, kind TEXT NOT NULL, key TEXT NOT NULL';
const USAGE = `payer TEXT NOT NULL, used INTEGER NOT NULL, wall_ms INTEGER NOT NULL, most_allowed INTEGER NOT NULL,
  period_end_ms REAL NOT NULL`;
const OPTIONAL_USAGE = ['extras', 'idle_end', 'set_back'];

const SCHEMA = `
  -- The usage of each budget. A row whose period_end_ms is 0 is that of a rate without a row in rate_state.
  CREATE TABLE IF NOT EXISTS bucket_use (
    ${BUCKET}, ${USAGE}, PRIMARY KEY (rule_id, kind, key), CHECK (kind IN ('key', 'overflow', 'last-resort'))
  ) STRICT, WITHOUT ROWID;
  -- What each process's open calls may still refund. Other processes wait for that instead of denying a call.
  CREATE TABLE IF NOT EXISTS open_call (
    ${BUCKET}, process TEXT NOT NULL, held INTEGER NOT NULL, seen_ms INTEGER NOT NULL,
    PRIMARY KEY (rule_id, kind, key, process)
  ) STRICT, WITHOUT ROWID;
  -- What those calls may cost in addition, or their slots. A row counts only while its row in open_call does.
  CREATE TABLE IF NOT EXISTS open_margin (
    ${BUCKET}, process TEXT NOT NULL, margin REAL NOT NULL, outer_pids TEXT NOT NULL,
    PRIMARY KEY (rule_id, kind, key, process)
  ) STRICT, WITHOUT ROWID;
  -- See rate-table.ts.
  CREATE TABLE IF NOT EXISTS rate_state (
    ${BUCKET}, mark INTEGER NOT NULL, wall_ms INTEGER NOT NULL, ttl_ms REAL NOT NULL, state TEXT NOT NULL,
    PRIMARY KEY (rule_id, kind, key)
  ) STRICT, WITHOUT ROWID;
  CREATE INDEX IF NOT EXISTS rate_state_mark ON rate_state (mark);
  -- See policy-files.ts.
  CREATE TABLE IF NOT EXISTS policy_file (
    policy TEXT NOT NULL, path TEXT NOT NULL, project TEXT NOT NULL, added_ms INTEGER NOT NULL,
    PRIMARY KEY (policy, path)
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS unassigned_use (
    ${BUCKET}, ${USAGE}, ${OPTIONAL_USAGE.map((name) => `${name} TEXT`)}, PRIMARY KEY (rule_id, kind, key)
  ) STRICT, WITHOUT ROWID;
  -- See budget-starts.ts.
  CREATE TABLE IF NOT EXISTS budget_start (
    rule_id TEXT PRIMARY KEY, path TEXT NOT NULL, definition TEXT NOT NULL
  ) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS past_use (
    ${BUCKET}, used INTEGER NOT NULL, period_end_ms REAL NOT NULL, PRIMARY KEY (rule_id, kind, key)
  ) STRICT, WITHOUT ROWID;
  -- See gateway-budgets.ts.
  CREATE TABLE IF NOT EXISTS gateway_budget (rule_id TEXT PRIMARY KEY) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS moved_use (
    rule_id TEXT NOT NULL, key TEXT NOT NULL, payer TEXT NOT NULL, used INTEGER NOT NULL, period_end_ms REAL NOT NULL
  ) STRICT;
  -- See folder-spending.ts.
  CREATE TABLE IF NOT EXISTS content_id (id TEXT NOT NULL) STRICT;
  -- See usage-pruning.ts.
  CREATE TABLE IF NOT EXISTS prune_cursor (name TEXT PRIMARY KEY, ${BUCKET}) STRICT, WITHOUT ROWID;
  CREATE TABLE IF NOT EXISTS prune_clock (id INTEGER PRIMARY KEY, seen_ms REAL NOT NULL, trusted_ms REAL NOT NULL) STRICT;
`;

export const USAGE_LAYOUT: SqliteLayout = {
  name: 'use.db',
  format: 1,
  // "Flyb" in ASCII.
  applicationId: 0x46_6c_79_62,
  schema: SCHEMA,
  addedColumns: { bucket_use: OPTIONAL_USAGE },
};
