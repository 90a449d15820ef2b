// Translates the limits in LiteLLM's `model_list`. Flyball does not route among deployments, so a model's limit is the
// sum of its deployments' limits.

import type { Unit } from '../../core/call/unit.ts';
import { hasWildcard, matchesGlob } from '../../core/policy/value/glob.ts';
import { PROVIDERS } from '../../sidecar/protocol/providers.ts';
import type { DraftLimit } from '../policy/policy-draft.ts';
import { addBudget, secondsOf } from './litellm-budget.ts';
import type { SourceValue } from './source-value.ts';
import { type Translation, toGlob } from './translation.ts';

/** Maps LiteLLM providers to Flyball upstreams where the names differ. */
const UPSTREAMS: ReadonlyMap<string, readonly string[]> = new Map([
  ['vertex_ai', ['vertex', 'vertex-anthropic']],
  ['bedrock', ['bedrock', 'bedrock-openai', 'bedrock-anthropic']],
  ['hosted_vllm', ['vllm']],
  ['ollama_chat', ['ollama']],
]);

/** Matches a model name prefix that selects one of a provider's APIs. */
const ROUTE = /^(?:converse|invoke|responses)\//;

type Measure = {
  readonly key: string;
  readonly limit: Pick<DraftLimit, 'unit' | 'cacheReads' | 'per'>;
  bound(amount: number): Pick<DraftLimit, 'rates' | 'budget' | 'max'>;
};

const perMinute: Measure['bound'] = (limit) => ({ rates: [{ limit, window: '1m' }] });
const perDay: Measure['bound'] = (limit) => ({ budget: { limit, period: 'Day' } });
const ALL_TOKENS = { unit: 'TotalTokens', cacheReads: 'Count' } as const;

const MEASURES: readonly Measure[] = [
  { key: 'rpm', limit: { unit: 'Requests' }, bound: perMinute },
  { key: 'tpm', limit: ALL_TOKENS, bound: perMinute },
  { key: 'itpm', limit: { unit: 'InputTokens' }, bound: perMinute },
  { key: 'otpm', limit: { unit: 'OutputTokens' }, bound: perMinute },
  { key: 'rpd', limit: { unit: 'Requests' }, bound: perDay },
  { key: 'tpd', limit: ALL_TOKENS, bound: perDay },
  { key: 'max_parallel_requests', limit: { unit: 'Concurrency' }, bound: (max) => ({ max }) },
  { key: 'default_api_key_rpm_limit', limit: { per: ['agent'], unit: 'Requests' }, bound: perMinute },
  { key: 'default_api_key_tpm_limit', limit: { per: ['agent'], unit: 'TotalTokens' }, bound: perMinute },
];

/** A group of deployments that share one `match` clause. */
export type DeploymentGroup = {
  readonly name: string;
  /** The model names as they appear in calls, or a single wildcard pattern. */
  readonly models: readonly string[];
  readonly match: NonNullable<DraftLimit['match']>;
  readonly deployments: readonly SourceValue[];
};

/** Returns the Flyball upstreams for a LiteLLM provider, or undefined if there are none. */
export function upstreamsOf(provider: string): readonly string[] | undefined {
  return (
    UPSTREAMS.get(provider) ?? (PROVIDERS.some(({ name }) => name === provider) ? [provider] : undefined)
  );
}

/** Adds the limits of all deployments. */
export function translateModels(config: SourceValue, translation: Translation): void {
  const atOnce = config.field('router_settings').field('default_max_parallel_requests');
  const deployments = config.field('model_list').children;
  for (const each of deployments)
    translation.markHandled(each.field('model_name'), each.field('litellm_params').field('model'));
  for (const group of groupModels(deployments)) {
    for (const measure of MEASURES) {
      const values = group.deployments.map((deployment) => limitOf(deployment, measure.key, atOnce));
      addMeasure(group, measure, values, translation);
    }
    addModelBudget(group, translation);
  }
}

/** Returns a deployment setting. The setting can be defined in three places, and the first definition wins. */
export function settingOf(deployment: SourceValue, key: string): SourceValue {
  const places = [deployment, deployment.field('litellm_params'), deployment.field('model_info')];
  return places.map((place) => place.field(key)).find(({ isSet }) => isSet) ?? deployment.field(key);
}

function limitOf(deployment: SourceValue, key: string, atOnce: SourceValue): SourceValue {
  // LiteLLM uses its default only for a deployment without rpm and tpm.
  const usesDefault =
    key === 'max_parallel_requests' &&
    [key, 'rpm', 'tpm'].every((name) => !settingOf(deployment, name).isSet);
  return usesDefault ? atOnce : settingOf(deployment, key);
}

/**
 * Groups model names by their deployments. A call may use either LiteLLM's alias or the provider's model name, so names
 * that have the same deployments share their limits.
 */
export function groupModels(deployments: readonly SourceValue[]): DeploymentGroup[] {
  const byAlias = Map.groupBy(deployments, (deployment) => toName(deployment.field('model_name').text));
  const byModel = Map.groupBy(deployments, (deployment) => modelOf(deployment).model);
  const all = [...byAlias, ...[...byModel].filter(([name]) => name !== '*' && !byAlias.has(name))];
  const exact = all.filter(([name]) => name !== '' && !hasWildcard(name));
  const numbers = new Map(deployments.map((deployment, at) => [deployment, at]));
  const alike = Map.groupBy(exact, ([, served]) => served.map((each) => numbers.get(each)).join());
  const names = exact.map(([name]) => name);
  const anyModel = Map.groupBy(byModel.get('*') ?? [], (deployment) => modelOf(deployment).provider);
  return [
    ...[...alike.values()].map((same) => {
      const models = same.map(([name]) => name);
      return {
        name: models[0] ?? '',
        models,
        match: { models: models.map(toGlob) },
        deployments: same[0]?.[1] ?? [],
      };
    }),
    ...all
      .filter(([name]) => hasWildcard(name))
      .map(([name, served]) => ({
        name,
        models: [name],
        match: wildcardMatch(name, names),
        deployments: served,
      })),
    ...[...anyModel].flatMap(([provider, served]) => {
      const upstreams = upstreamsOf(provider);
      const match = upstreams && { ...wildcardMatch('*', names), upstreams };
      return match ? [{ name: `upstream-${provider}`, models: ['*'], match, deployments: served }] : [];
    }),
  ];
}

/**
 * Returns the match for a wildcard model. It excludes `exactNames`, because LiteLLM prefers an exact name to a
 * wildcard.
 */
function wildcardMatch(glob: string, exactNames: readonly string[]): DeploymentGroup['match'] {
  const others = exactNames.filter((name) => matchesGlob(glob, name));
  return {
    models: [toGlob(glob)],
    ...(others.length > 0 && { when: `!(call.model in ${JSON.stringify(others)})` }),
  };
}

/** Splits a deployment's `model`. A part that is absent, or comes from the environment, is ''. */
export function modelOf(deployment: SourceValue): { readonly provider: string; readonly model: string } {
  const text = toName(deployment.field('litellm_params').field('model').text);
  const slash = text.indexOf('/');
  return { provider: text.slice(0, Math.max(0, slash)), model: text.slice(slash + 1).replace(ROUTE, '') };
}

/** Returns the name, or '' if it references an environment variable. */
function toName(name = ''): string {
  return name.startsWith('os.environ/') ? '' : name;
}

function addMeasure(
  { name, match }: DeploymentGroup,
  { key, limit, bound }: Measure,
  values: readonly SourceValue[],
  translation: Translation,
): void {
  // Per-key limits are not summed across deployments: LiteLLM uses the lowest.
  const amount =
    limit.per === undefined
      ? sumOf({ name, unit: limit.unit }, values, translation)
      : Math.min(...values.flatMap((value) => translation.amountOf(value, limit.unit) ?? []));
  if (amount === undefined || !Number.isFinite(amount)) return;
  const entry = { name: `${name}-${key}`, match, ...limit, ...bound(amount) };
  const isSum = limit.per === undefined && values.length > 1;
  translation.add(
    { list: 'limits', entry, comments: isSum ? [`The sum of ${values.length} deployments.`] : [] },
    values,
  );
}

function sumOf(
  { name, unit }: { readonly name: string; readonly unit: Unit },
  values: readonly SourceValue[],
  translation: Translation,
): number | undefined {
  const amounts = values.flatMap((value) => translation.amountOf(value, unit) ?? []);
  if (amounts.length === values.length) return amounts.reduce((sum, amount) => sum + amount, 0);
  translation.leaveOut(
    values,
    `another deployment of ${name} does not set this limit, so calls to that model name are not limited by it`,
  );
  return undefined;
}

function addModelBudget({ name, match, deployments }: DeploymentGroup, translation: Translation): void {
  const params = deployments.map((deployment) => deployment.field('litellm_params'));
  const amounts = params.map((each) => each.field('max_budget'));
  const durations = params.map((each) => each.field('budget_duration'));
  const micros = sumOf({ name, unit: 'USD' }, amounts, translation);
  const [duration] = durations;
  if (micros === undefined || duration === undefined) return;
  const from = [...amounts, ...durations];
  if (durations.some(({ isSet }) => !isSet))
    translation.leaveOut(from, 'LiteLLM ignores the budget of a deployment that has no budget_duration');
  else if (new Set(durations.map(secondsOf)).size > 1)
    translation.leaveOut(
      from,
      `the deployments of ${name} have budgets with different durations, which cannot be summed`,
    );
  else {
    const limit = { name: `${name}-budget`, match };
    addBudget({ limit, micros, duration, timeZone: undefined, from }, translation);
  }
}
