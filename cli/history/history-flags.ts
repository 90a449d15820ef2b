// The flags of a usage query, which `flyball usage` and `kubectl flyball usage` share.

import { isCustomPart } from '../../core/call/custom-parts.ts';
import { CAUSE_COLUMNS, NAME_COLUMNS } from '../../core/history/hour-sum.ts';
import { type Now, parseSpan, SPAN_HINT, spanAt, TIME_STEPS } from '../../core/history/time-span.ts';
import type { Span } from '../../core/history/usage-history.ts';
import type { ReportGroup } from '../../core/history/usage-report.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { boolean, type SettingParser, string } from '../../lib/runtime/setting-parsers.ts';
import type { SettingsOf } from '../../lib/runtime/settings.ts';
import { FOCUS_GROUPS } from './focus.ts';

const GROUPS: readonly ReportGroup[] = [...NAME_COLUMNS, 'project', ...CAUSE_COLUMNS, ...TIME_STEPS];
const GROUP_WORDS = [
  ...NAME_COLUMNS,
  'project',
  'label:NAME',
  'claim:NAME',
  'tag:NAME',
  ...CAUSE_COLUMNS,
  ...TIME_STEPS,
].join(', ');

function groupList(): SettingParser<readonly ReportGroup[]> {
  const hint = `a comma-separated list of ${GROUP_WORDS}`;
  return {
    form: 'NAME,...',
    hint,
    secret: false,
    parse: (text) => {
      const named = [...new Set(text.split(',').map((name) => toGroupName(name.trim())))];
      const value = named.flatMap((name) =>
        isCustomPart(name) ? [name] : GROUPS.filter((group) => group === name),
      );
      return value.length === named.length
        ? { kind: 'valid', value }
        : { kind: 'invalid', problem: `is invalid; must be ${hint}` };
    },
  };
}

/** Normalizes a group name. Only label and claim names are case-sensitive. */
function toGroupName(text: string): string {
  return /^(?:label|claim):/.test(text) ? text : text.toLowerCase();
}

const FLAG = { parser: boolean(), default: 'false' } as const;

export const HISTORY_FLAGS = {
  since: {
    flag: '--since',
    parser: string('TIME'),
    doc: `Report usage from this time until now: ${SPAN_HINT}. Defaults to 7d.`,
  },
  period: { flag: '--period', parser: string('TIME'), doc: 'Report usage within this period only.' },
  by: {
    flag: '--by',
    parser: groupList(),
    doc: `Group rows by: ${GROUP_WORDS}. Defaults to agent. With reason or limit, the table lists denials, long holds and Shadow results.`,
  },
  user: { flag: '--user', parser: string('NAME'), doc: "Report only this user's calls." },
  json: { flag: '--json', ...FLAG, doc: 'Print JSON.' },
  csv: { flag: '--csv', ...FLAG, doc: 'Print CSV.' },
  focus: {
    flag: '--focus',
    ...FLAG,
    doc: 'Print CSV with FOCUS columns, for cloud cost management tools.',
  },
} as const;

/** The flags that show why one user's calls were denied. */
export const DENIALS_OF_USER = '--user NAME --by reason,limit';

export type HistoryFlags = SettingsOf<typeof HISTORY_FLAGS>;

const FORMS = ['json', 'csv', 'focus'] as const;

/** A validated usage query. `now` is the time from which `span` was computed. */
export type UsageRequest = {
  readonly now: Now;
  readonly span: Span;
  readonly groups: readonly ReportGroup[];
  /** Set if only this user's calls are reported. */
  readonly user?: string | undefined;
  readonly form: (typeof FORMS)[number] | 'table';
};

/**
 * Parses the flags into a query.
 *
 * @throws Problem (INVALID) if a flag is invalid. The message includes the flag and the fix.
 */
export function readHistoryFlags(flags: HistoryFlags, now: Now): UsageRequest {
  const [form = 'table', second] = FORMS.filter((name) => flags[name]);
  if (second !== undefined) throw conflict(`--${form}`, `--${second}`);
  if (flags.since !== undefined && flags.period !== undefined) throw conflict('--since', '--period');
  if (form === 'focus' && flags.by !== undefined) throw conflict('--focus', '--by');
  const groups = form === 'focus' ? FOCUS_GROUPS : (flags.by ?? ['agent']);
  const { user } = flags;
  if (flags.period !== undefined)
    return { now, form, groups, user, span: readSpan('--period', flags.period, now) };
  const { fromMs } = readSpan('--since', flags.since ?? '7d', now);
  return { now, form, groups, user, span: { fromMs, toMs: spanAt('day', now).toMs } };
}

function readSpan(flag: string, text: string, now: Now): Span {
  const span = parseSpan(text, now);
  if (span === undefined)
    throw new Problem(
      'INVALID',
      `invalid ${flag} ${JSON.stringify(text)}: must be a time such as ${SPAN_HINT}`,
    );
  if (span.fromMs > now.wallMs) throw new Problem('INVALID', `${flag} ${text} is in the future`);
  return { fromMs: span.fromMs, toMs: span.toMs };
}

function conflict(one: string, other: string): Problem {
  return new Problem('INVALID', `${one} cannot be combined with ${other}`);
}
