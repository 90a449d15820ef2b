// Translates the budgets and rate limits of a LiteLLM proxy's configuration. A virtual key becomes an agent.

import type { Unit } from '../../core/call/unit.ts';
import type { DraftLimit } from '../policy/policy-draft.ts';
import { addBudget } from './litellm-budget.ts';
import { translateModels, upstreamsOf } from './litellm-models.ts';
import { translatePrices } from './litellm-prices.ts';
import type { SourceValue } from './source-value.ts';
import type { Translation } from './translation.ts';

const SECTIONS = ['model_list', 'litellm_settings', 'router_settings', 'general_settings'];

/** Matches keys that define a limit or price. The values of other settings, including credentials, are never read. */
const LIMITING =
  /budget|(?:^|_)[io]?[rt]p[md](?:_|$)|parallel_requests|rate_limit|priority_reservation|max_iterations|reset_time|_size_mb$|_requests_per_worker|_per_(?:minute|day)$|cost_per|token_cost|cost_(?:discount|margin)|pricing|base_model/;

/** Reasons for skipping a setting. The first pattern that matches the setting's keys is used. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [
    /cost_(?:discount|margin)/,
    'Flyball does not support discounts or margins: set the resulting prices in a price table (docs/reference/files.md#price-table)',
  ],
  [
    /cost|pricing/,
    'set this price in a price table, if the format has a field for it (docs/reference/files.md#price-table)',
  ],
  [/base_model/, 'the deployment sets its own prices, or has no name'],
  [/team/, "Flyball does not support teams: add a limit with match.agents for each team's agents"],
  [/tag_budget/, 'Flyball does not read LiteLLM request tags: add a budget with match.agents or per: [user]'],
  [/soft_budget|alert/, 'Flyball warns at percentages of a limit: use warnAt'],
  [/budget_id/, "the value refers to a budget in LiteLLM's database: add a budget with per: [user]"],
  [/reset_time/, 'Flyball budgets reset at midnight in their timeZone'],
  [/priority/, 'Flyball does not reserve part of a limit: set a priority on each policy'],
  [/budget_duration/, 'the corresponding budget is not set or was not imported'],
];

const TOKEN_UNITS: ReadonlyMap<string | undefined, Unit> = new Map([
  ['input', 'InputTokens'],
  ['output', 'OutputTokens'],
]);

type Scope = Pick<DraftLimit, 'name' | 'match' | 'per'>;

/** The settings that limit one scope. */
type ScopeSettings = Partial<Record<'budget' | 'duration' | 'rpm' | 'tpm' | 'atOnce', SourceValue>>;

const NOTES = [
  "Limits for individual keys, users and teams, and past spend, are stored in LiteLLM's database and are not imported.",
  'Per-key limits in LiteLLM become per-agent limits in Flyball. Routing, credentials and other settings stay in LiteLLM.',
  "Flyball enforces a model's rpm and tpm, even where LiteLLM uses them only for routing.",
];

/** Whether the document is a LiteLLM configuration or a values file for LiteLLM's Helm chart. */
export function isLiteLlm(root: SourceValue): boolean {
  return configOf(root).field(...SECTIONS, 'include').isSet;
}

/** Translates the configuration into rules, and records unsupported limits as skipped. */
export function translateLiteLlm(root: SourceValue, translation: Translation): void {
  const config = configOf(root);
  for (const note of NOTES) translation.note(note);
  for (const [scope, settings] of scopesOf(config, translation)) {
    addScopeBudget(config, scope, settings, translation);
    addScopeRates(config, scope, settings, translation);
  }
  translateModels(config, translation);
  translatePrices(config, translation);
  translation.leaveOut([config.field('include')], 'included files are not read: import each one separately');
  // Other top-level keys are ignored, because they only define YAML anchors. Anchored values are handled where they are
  // referenced.
  for (const name of [...SECTIONS, 'agents', 'agent_list', 'mcp_servers'])
    translation.leaveOutRest(config.field(name), reasonOf);
}

function configOf(root: SourceValue): SourceValue {
  return root.field('proxy_config').isSet ? root.field('proxy_config') : root;
}

function reasonOf({ keys, text }: SourceValue): string | undefined {
  if (text === undefined) return undefined;
  const names = keys.filter((key) => typeof key === 'string');
  // A thinking budget is a model parameter, not a limit.
  if (!names.some((name) => LIMITING.test(name)) || /thinking|budget_tokens/i.test(names.join()))
    return undefined;
  return (
    REASONS.find(([pattern]) => pattern.test(names.join()))?.[1] ??
    'Flyball has no equivalent for this setting in this section'
  );
}

function scopesOf(config: SourceValue, translation: Translation): (readonly [Scope, ScopeSettings])[] {
  const own = config.field('litellm_settings');
  const general = config.field('general_settings');
  const user = settingsIn(own.field('default_internal_user_params'));
  const userBudget = own.field('max_internal_user_budget', 'default_max_internal_user_budget');
  const eachUser = { match: { when: 'call.user != ""' }, per: ['user'] } as const;
  return [
    [
      { name: 'all' },
      {
        ...generalBudget(own, general, translation),
        atOnce: general.field('global_max_parallel_requests'),
      },
    ],
    [{ name: 'each-agent', per: ['agent'] }, settingsIn(own.field('default_key_generate_params'))],
    [{ name: 'each-agent', per: ['agent'] }, { atOnce: general.field('max_parallel_requests') }],
    [{ name: 'each-agent-at-most', per: ['agent'] }, settingsIn(own.field('upperbound_key_generate_params'))],
    [
      { name: 'each-user', ...eachUser },
      {
        ...user,
        budget: user.budget.isSet ? user.budget : userBudget,
        duration: user.duration.isSet ? user.duration : own.field('internal_user_budget_duration'),
      },
    ],
    [{ name: 'each-end-user', ...eachUser }, { budget: own.field('max_end_user_budget') }],
    ...providerScopes(config.field('router_settings').field('provider_budget_config'), translation),
  ];
}

/**
 * Users sometimes put the global budget in `general_settings`, although LiteLLM reads it only from `litellm_settings`.
 * The intent is the same, so both are accepted.
 */
function generalBudget(own: SourceValue, general: SourceValue, translation: Translation): ScopeSettings {
  const [first, second] = own.field('max_budget').isSet ? [own, general] : [general, own];
  const budget = first.field('max_budget');
  translation.leaveOut([second.field('max_budget')], 'LiteLLM uses litellm_settings.max_budget instead');
  if (translation.amountOf(budget, 'USD') === 0) {
    translation.leaveOut([budget], 'LiteLLM treats 0 as no budget');
    return {};
  }
  if (first === general && budget.isSet)
    translation.note('LiteLLM ignores max_budget in general_settings, but Flyball enforces it.');
  return {
    budget,
    duration: (first.field('budget_duration').isSet ? first : second).field('budget_duration'),
  };
}

function settingsIn(block: SourceValue): Required<ScopeSettings> {
  return {
    budget: block.field('max_budget', 'budget_limit'),
    duration: block.field('budget_duration', 'time_period'),
    rpm: block.field('rpm_limit'),
    tpm: block.field('tpm_limit'),
    atOnce: block.field('max_parallel_requests'),
  };
}

function providerScopes(budgets: SourceValue, translation: Translation): (readonly [Scope, ScopeSettings])[] {
  return budgets.children.flatMap((provider) => {
    const upstreams = upstreamsOf(provider.key);
    const { budget, duration } = settingsIn(provider);
    if (upstreams !== undefined)
      return [
        [
          { name: provider.key, match: { upstreams } },
          { budget, duration },
        ],
      ];
    const fix = 'configure it with --upstream NAME=openai+URL, and add a budget with match.upstreams';
    translation.leaveOut([provider], `Flyball does not recognize this provider: ${fix}`);
    return [];
  });
}

function addScopeBudget(
  config: SourceValue,
  scope: Scope,
  { budget, duration = config.field('') }: ScopeSettings,
  translation: Translation,
): void {
  const micros = budget && translation.amountOf(budget, 'USD');
  if (budget === undefined || micros === undefined) return;
  const zone = config.field('litellm_settings').field('timezone');
  translation.markHandled(zone);
  const limit = { ...scope, name: `${scope.name}-budget` };
  addBudget({ limit, micros, duration, timeZone: zone.text, from: [budget, duration] }, translation);
}

function addScopeRates(
  config: SourceValue,
  scope: Scope,
  { rpm, tpm, atOnce }: ScopeSettings,
  translation: Translation,
): void {
  const tokens = config.field('general_settings').field('token_rate_limit_type');
  translation.markHandled(tokens);
  const rows = [
    ['rpm', rpm, 'Requests'],
    ['tpm', tpm, TOKEN_UNITS.get(tokens.text) ?? 'TotalTokens'],
    ['at-once', atOnce, 'Concurrency'],
  ] as const;
  for (const [name, value, unit] of rows) {
    const limit = value && translation.amountOf(value, unit);
    if (value === undefined || limit === undefined) continue;
    const entry: DraftLimit = {
      name: `${scope.name}-${name}`,
      match: { kinds: ['LLM'], ...scope.match },
      ...(scope.per && { per: scope.per }),
      unit,
      ...(unit === 'Concurrency' ? { max: limit } : { rates: [{ limit, window: '1m' }] }),
    };
    translation.add({ list: 'limits', entry, comments: [] }, [value]);
  }
}
