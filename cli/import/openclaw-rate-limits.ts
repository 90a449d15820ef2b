// Translates a `rate_limits` block. OpenClaw's own schema does not define this block, so the semantics are inferred
// from the setting names. A named session becomes an agent.

import type { Unit } from '../../core/call/unit.ts';
import { toAgentName } from '../naming/script-name.ts';
import type { DraftLimit } from '../policy/policy-draft.ts';
import type { SourceValue } from './source-value.ts';
import { type Translation, toGlob } from './translation.ts';

/** The session entry whose limits apply to all unlisted sessions. */
const DEFAULT = 'default';

const RATE = /^(?:max_)?(?<what>\w+)_per_(?<window>second|minute|hour|day)$/;
const SESSIONS = /^max_(?:parallel|concurrent)_sessions$/;

/** Hourly and daily limits become budgets, because a rate's bucket starts full on every run. */
const BOUNDS: Readonly<Record<string, (limit: number) => Pick<DraftLimit, 'rates' | 'budget'>>> = {
  second: (limit) => ({ rates: [{ limit, window: '1s' }] }),
  minute: (limit) => ({ rates: [{ limit, window: '1m' }] }),
  hour: (limit) => ({ budget: { limit, period: 'Hour' } }),
  day: (limit) => ({ budget: { limit, period: 'Day' } }),
};

const SESSION_NOTES = [
  'Each named session becomes a Flyball agent: start it with flyball run --agent NAME.',
  'The default session applies to each agent that has no entry. Named sessions do not inherit from it.',
];

const UNITS: ReadonlyMap<string, Unit> = new Map([
  ['tokens', 'TotalTokens'],
  ['input_tokens', 'InputTokens'],
  ['output_tokens', 'OutputTokens'],
  ['tools', 'ToolCalls'],
  ['tool_calls', 'ToolCalls'],
  ['requests', 'Requests'],
]);

/**
 * The agents that a block applies to. `when` is equivalent to `limit.match`, and is omitted if the block applies to all
 * agents.
 */
type Scope = {
  readonly name: string;
  readonly limit: Pick<DraftLimit, 'match' | 'per'>;
  readonly when?: string;
};

/** Translates the block into rules, and records its remaining settings as skipped. */
export function translateRateLimits(block: SourceValue, translation: Translation): void {
  translateScope(block.field('global'), { name: 'global', limit: {} }, translation);
  const sessions = readSessions(block.field('sessions'), translation);
  const named = [...new Set(sessions.map(({ agent }) => agent))].filter((agent) => agent !== DEFAULT);
  for (const { session, agent } of sessions) translateScope(session, scopeOf(agent, named), translation);
  if (sessions.length > 0) for (const note of SESSION_NOTES) translation.note(note);
  translation.leaveOutRest(block, reasonOf);
}

function reasonOf({ key, text }: SourceValue): string | undefined {
  if (text === undefined) return undefined;
  return RATE.test(key)
    ? 'Flyball cannot identify these calls: for tools, add a limit with unit ToolCalls and match.tools'
    : 'Flyball has no equivalent setting';
}

/**
 * Reads sessions from a list of named entries or a map keyed by name. Skips sessions that do not map to a unique agent.
 */
function readSessions(
  list: SourceValue,
  translation: Translation,
): { session: SourceValue; agent: string }[] {
  const nameByAgent = new Map<string, string>();
  return list.children.flatMap((session) => {
    const name = (session.field('name').text ?? session.key).trim();
    translation.markHandled(session.field('name'));
    const agent = toAgentName(name);
    if (name !== '' && (nameByAgent.get(agent) ?? name) === name) {
      nameByAgent.set(agent, name);
      if (agent !== name) translation.note(`The session on line ${session.line} becomes the agent ${agent}.`);
      return [{ session, agent }];
    }
    const taken = `another session also maps to the agent "${agent}": use only a-z, digits and dashes in session names`;
    translation.leaveOut([session], name === '' ? 'the session has no name' : taken);
    return [];
  });
}

function scopeOf(agent: string, named: readonly string[]): Scope {
  if (agent !== DEFAULT)
    return { name: agent, limit: { match: { agents: [agent] } }, when: `call.agent == "${agent}"` };
  if (named.length === 0) return { name: agent, limit: { per: ['agent'] } };
  const when = `!(call.agent in ${JSON.stringify(named)})`;
  return { name: agent, limit: { match: { when }, per: ['agent'] }, when };
}

function translateScope(block: SourceValue, scope: Scope, translation: Translation): void {
  for (const value of block.children) {
    if (value.key === 'restricted_tools') restrictTools(value, scope, translation);
    else if (SESSIONS.test(value.key)) limitSessions(value, scope, translation);
    else limitRate(value, scope, translation);
  }
}

function limitRate(value: SourceValue, { name, limit }: Scope, translation: Translation): void {
  const { what = '', window = '' } = RATE.exec(value.key)?.groups ?? {};
  const unit = UNITS.get(what);
  const amount = unit && translation.amountOf(value, unit);
  if (unit === undefined || amount === undefined) return;
  const entry: DraftLimit = {
    name: `${name}-${what}-per-${window}`,
    ...limit,
    ...(unit === 'Requests' && { match: { ...limit.match, kinds: ['LLM'] } }),
    unit,
    ...BOUNDS[window]?.(amount),
  };
  translation.add({ list: 'limits', entry, comments: [] }, [value]);
}

function limitSessions(value: SourceValue, { name, limit }: Scope, translation: Translation): void {
  const amount = translation.amountOf(value, 'Sessions');
  if (amount === undefined) return;
  const rates = [{ limit: amount, window: '1m' }];
  const entry: DraftLimit = { name: `${name}-sessions`, ...limit, unit: 'Sessions', rates };
  const comments = ['A session counts as running for one minute after its last call.'];
  translation.add({ list: 'limits', entry, comments }, [value]);
}

function restrictTools(list: SourceValue, { when }: Scope, translation: Translation): void {
  for (const item of list.items) {
    if (item.text === undefined) continue;
    const tool = toGlob(item.text.trim());
    if (when === undefined) translation.add({ list: 'restrictedTools', entry: tool, comments: [] }, [item]);
    else translation.restrict([tool], when, item);
  }
}
