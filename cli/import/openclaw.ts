// Translates the `rate_limits` block of an OpenClaw configuration. A named session becomes an agent.

import type { Unit } from '../../core/call/unit.ts';
import { toAgentName } from '../naming/script-name.ts';
import type { DraftLimit } from '../policy/policy-draft.ts';
import type { SourceValue } from './source-value.ts';
import { type Translation, toWritten } from './translation.ts';

/** The session whose limits hold for all that are not named. */
const DEFAULT = 'default';

const RATE = /^(?:max_)?(?<what>\w+)_per_(?<window>second|minute|hour|day)$/;
const SESSIONS = /^max_(?:parallel|concurrent)_sessions$/;

const WINDOWS: Readonly<Record<string, string>> = { second: '1s', minute: '1m', hour: '1h', day: '24h' };

const UNITS: ReadonlyMap<string, Unit> = new Map([
  ['tokens', 'TotalTokens'],
  ['input_tokens', 'InputTokens'],
  ['output_tokens', 'OutputTokens'],
  ['tools', 'ToolCalls'],
  ['tool_calls', 'ToolCalls'],
  ['requests', 'Requests'],
]);

/** Whom the settings of one block are for. `when` says the same as `limit.match`, and is absent for all agents. */
type Scope = {
  readonly name: string;
  readonly limit: Pick<DraftLimit, 'match' | 'per'>;
  readonly when?: string;
};

/** What a reader of the result must know. */
export const OPENCLAW_NOTES = [
  'A named session is an agent here: start it with flyball run --agent NAME.',
  'The session default is for each agent that has no entry. A named session inherits nothing from it.',
];

/** Whether the document has such a block. */
export function isOpenClaw(root: SourceValue): boolean {
  return root.field('rate_limits').isSet;
}

/** Adds the rules of the block, and leaves out all else that it has. */
export function translateOpenClaw(root: SourceValue, translation: Translation): void {
  const block = root.field('rate_limits');
  translateScope(block.field('global'), { name: 'global', limit: {} }, translation);
  const sessions = block.field('sessions').children.flatMap((session) => {
    // Sessions are a list of entries with names, or a map by name.
    const name = session.field('name').text ?? session.key;
    translation.use(session.field('name'));
    if (name !== '') return [{ session, agent: toAgentName(name) }];
    translation.leaveOut([session], 'the session has no name');
    return [];
  });
  const named = [...new Set(sessions.map(({ agent }) => agent))].filter((agent) => agent !== DEFAULT);
  for (const { session, agent } of sessions) translateScope(session, scopeOf(agent, named), translation);
  translation.leaveOutRest(block, ({ key }) =>
    RATE.test(key)
      ? 'Flyball does not know which calls these are: for tools, write a limit with unit ToolCalls and match.tools'
      : 'Flyball has no such setting',
  );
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
    rates: [{ limit: toWritten(unit, amount), window: WINDOWS[window] ?? '' }],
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
  for (const value of list.text === undefined ? list.children : [list]) {
    const tool = value.text;
    if (tool === undefined || (value !== list && value.key !== '')) continue;
    if (when === undefined) translation.add({ list: 'restrictedTools', entry: tool, comments: [] }, [value]);
    else translation.add({ list: 'restrictedCalls', entry: { tools: [tool], when }, comments: [] }, [value]);
  }
}
