// Reads the windows of a subscription plan from a provider's response. No provider documents these formats.

import { parseJsonText } from '../../../core/common/json-text.ts';
import { mapOf, textOf } from '../../../core/common/plain-value.ts';
import type { PlanWindow } from '../../../core/subscriptions/plan-window.ts';
import { type Fields, fieldValue } from '../../transport/http1/fields.ts';

/** What one response says about a plan. A number that is missing or cannot be parsed is NaN. */
export type PlanReading = {
  readonly windows: readonly PlanWindow[];
  /** The provider's id of the organization, if the response has one. */
  readonly organization?: string | undefined;
  /** True if the provider says that the plan did not cover the call. */
  readonly isExtraUsage?: boolean;
};

/** The type of the WebSocket event that has a reading. */
export const READING_EVENT = 'codex.rate_limits';

/** Extra usage is paid separately, and a grace allowance follows a full window. Neither is a window of the plan. */
const CLAUDE_USAGE = /^anthropic-ratelimit-unified-(?!overage-|grace-)(.+)-utilization$/i;
/** A length, and optionally a model family. Any other window is unreadable, because the calls that it counts are unknown. */
const CLAUDE_WINDOW = /^(\d+)([hd])(?:_(opus|sonnet|haiku|fable|oi))?$/;

/** A ChatGPT plan has a general limit, `codex`, and may have others for single models. Each has up to two windows. */
const CODEX_USAGE = /^x-(.+)-(?:primary|secondary)-used-percent$/i;
const GENERAL_LIMIT = /^(?:codex|premium|)$/i;
/** Unlike the id of a limit, the name of a model has a version or starts with `gpt-`. */
const MODEL_NAME = /^(?=gpt-|.*\d)[a-z\d.-]{1,48}$/i;
/** A limit's name may end with a release stage that the model's name lacks. */
const STAGE = /-(?:preview|latest|beta)$/;

/** Stands for a limit that counted the call, if neither of them names a model. */
const UNREADABLE: PlanWindow = { usedPercent: Number.NaN, lengthMs: Number.NaN, resetsAtMs: Number.NaN };

/** Returns the reading in a response's headers, or undefined if they have none. `model` is that of the call. */
export function readPlanHeaders(fields: Fields, model = ''): PlanReading | undefined {
  const windows: PlanWindow[] = [];
  let codexLimits: Set<string> | undefined;
  for (let at = 0; at < fields.length; at += 2) {
    const name = fields[at] ?? '';
    const claude = CLAUDE_USAGE.exec(name)?.[1];
    const codex = CODEX_USAGE.exec(name)?.[1];
    if (claude !== undefined) windows.push(readClaudeWindow(fields, claude.toLowerCase()));
    if (codex !== undefined) codexLimits = (codexLimits ?? new Set()).add(codex.toLowerCase());
  }
  if (codexLimits !== undefined) windows.push(...readCodexLimits(fields, codexLimits, model));
  if (windows.length === 0) return undefined;
  return {
    windows: windows.filter(hasStarted),
    organization: fieldValue(fields, 'anthropic-organization-id'),
    ...(isExtraUsage(fields) && { isExtraUsage: true }),
  };
}

/** Returns the reading in a `READING_EVENT`, or undefined if it has none. `model` is that of the running call. */
export function readPlanEvent(event: Buffer, model = ''): PlanReading | undefined {
  const fields = mapOf(parseJsonText(event.toString()));
  const [id, name] = [textOf(fields.metered_limit_name), textOf(fields.limit_name)];
  const isGeneral = GENERAL_LIMIT.test(id || name);
  const active = readEventLimit(fields.rate_limits);
  const windows = [
    ...(isGeneral ? active : forActiveLimit(name || id, model, active)),
    ...Object.entries(mapOf(fields.additional_rate_limits)).flatMap(([limitName, limit]) =>
      forModel(limitName, readEventLimit(limit)),
    ),
  ];
  if (windows.length > 0) return { windows: windows.filter(hasStarted) };
  return active.length === 0 ? undefined : { windows: [UNREADABLE] };
}

/** A call that succeeds although the plan has rejected it is extra usage too. */
function isExtraUsage(fields: Fields): boolean {
  const read = (name: string): string | undefined =>
    fieldValue(fields, `anthropic-ratelimit-unified-${name}`);
  return (
    (read('overage-in-use') ?? 'false') !== 'false' ||
    read('representative-claim') === 'overage' ||
    read('status') === 'rejected'
  );
}

function readClaudeWindow(fields: Fields, name: string): PlanWindow {
  const read = (part: string): number =>
    toNumber(fieldValue(fields, `anthropic-ratelimit-unified-${name}-${part}`));
  const [, count, unit, family] = CLAUDE_WINDOW.exec(name) ?? [];
  return {
    // This is the figure that Claude Code gives its status line.
    usedPercent: Math.min(100, Math.round(read('utilization') * 1_000) / 10),
    lengthMs: toNumber(count) * (unit === 'd' ? 24 : 1) * 3_600_000,
    resetsAtMs: read('reset') * 1_000,
    // `oi` stands for "overage included", which is the allowance for Fable.
    model: family === 'oi' ? 'fable' : family,
  };
}

function readCodexLimits(fields: Fields, ids: ReadonlySet<string>, model: string): PlanWindow[] {
  const active = (fieldValue(fields, 'x-codex-active-limit') ?? '').toLowerCase().replaceAll('_', '-');
  // If a model's own limit counted the call, the general headers may only repeat it.
  const isOtherActive = ids.has(active) && !GENERAL_LIMIT.test(active);
  return [...ids].flatMap((id) => {
    const windows = ['primary', 'secondary'].flatMap(
      (rank) => readCodexWindow(fields, `x-${id}-${rank}`) ?? [],
    );
    if (GENERAL_LIMIT.test(id)) return isOtherActive ? [] : windows;
    const name = fieldValue(fields, `x-${id}-limit-name`) ?? '';
    if (id !== active) return forModel(name, windows);
    const named = forActiveLimit(name, model, windows);
    return named.length === 0 ? UNREADABLE : named;
  });
}

function readCodexWindow(fields: Fields, prefix: string): PlanWindow | undefined {
  const read = (part: string): string | undefined => fieldValue(fields, `${prefix}-${part}`);
  const percent = read('used-percent');
  return percent === undefined ? undefined : toCodexWindow(percent, read('window-minutes'), read('reset-at'));
}

function readEventLimit(limit: unknown): PlanWindow[] {
  const { primary, secondary } = mapOf(limit);
  return [primary, secondary]
    .filter(Boolean)
    .map(mapOf)
    .map((each) => toCodexWindow(each.used_percent, each.window_minutes, each.reset_at));
}

/** Returns no windows for a limit that is not named after a model, such as the one for code reviews. */
function forModel(name: string, windows: readonly PlanWindow[]): PlanWindow[] {
  return MODEL_NAME.test(name) ? windows.map((window) => ({ ...window, model: toModelName(name) })) : [];
}

/** The limit that has counted a call applies to that call's model, whatever its name. */
function forActiveLimit(name: string, model: string, windows: readonly PlanWindow[]): PlanWindow[] {
  const isNamedAfterModel = MODEL_NAME.test(name) && model.toLowerCase().includes(toModelName(name));
  return forModel(isNamedAfterModel || !MODEL_NAME.test(model) ? name : model, windows);
}

function toModelName(limitName: string): string {
  return limitName.toLowerCase().replace(STAGE, '');
}

function toCodexWindow(percent: unknown, minutes: unknown, resetSeconds: unknown): PlanWindow {
  return {
    usedPercent: toNumber(percent),
    lengthMs: toNumber(minutes) * 60_000,
    resetsAtMs: toNumber(resetSeconds) * 1_000,
  };
}

/** A window that the plan lacks, or that is unused, is reported as 0 without a length or a reset. */
function hasStarted({ usedPercent, lengthMs, resetsAtMs }: PlanWindow): boolean {
  return usedPercent !== 0 || (lengthMs > 0 && resetsAtMs > 0);
}

function toNumber(value: unknown): number {
  const number = typeof value === 'string' && /^[\d.e+-]+$/i.test(value) ? Number(value) : value;
  return typeof number === 'number' && Number.isFinite(number) ? number : Number.NaN;
}
