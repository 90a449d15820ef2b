// One row per validation rule: a document with exactly that problem, and the expected location and message.

import { withDollars, withLimit, withRate, withSpec, withTop, writtenLimit } from './policies.ts';

/** `value` is a prefix of the reported value, and `fragment` is a substring of the message. */
export type BadPolicy = readonly [
  rule: string,
  document: unknown,
  path: string,
  value: string,
  fragment: string,
];

const rate = { limit: 5, window: '1m' };
const manyLabels = Object.fromEntries(Array.from({ length: 33 }, (_, n) => [`k${n}`, 'x']));
const manyLimits = Array.from({ length: 33 }, (_, n) => writtenLimit({ name: `n${n}` }));
const manyGlobs = Array.from({ length: 33 }, (_, n) => `x${n}`);
const manyRates = [1, 2, 3, 4, 5].map((n) => ({ limit: 5, window: `${n}m` }));
const cheaper = { fromSpentPercent: 50, replace: 'a', with: 'b' };
const daily = { unit: 'USD', rates: undefined, budget: { limit: '5', period: 'Day' } };
const noRates = { unit: 'Concurrency', rates: undefined };
const withSelector = (selector: unknown) => withSpec({ selector });
const withExpression = (expression: unknown) => withSelector({ matchExpressions: [expression] });
const withNamespaceSelector = (namespaceSelector: unknown) => ({
  ...withSpec({ namespaceSelector }),
  kind: 'ClusterRateLimitPolicy',
  metadata: { name: 'a' },
});
const withDollarsFor = (match: unknown) => withLimit({ unit: 'USD', match });

// biome-ignore format: one row per line
const DOCUMENT_ROWS: readonly BadPolicy[] = [
  ['undefined is not a policy', undefined, '', '', 'must be a map with the fields apiVersion'],
  ['an empty document is not a policy', null, '', 'null', 'must be a map with the fields apiVersion'],
  ['a list is not a policy', [withSpec({})], '', '[{"apiVersion":"flyball', 'must be a map'],
  ['a string is not a policy', 'kind', '', '"kind"', 'must be a map'],
  ['apiVersion is required', withTop({ apiVersion: undefined }), 'apiVersion', '', 'is required: specify flyball.dev/v1alpha1'],
  ['apiVersion must be the supported version', withTop({ apiVersion: 'flyball.dev/v1' }), 'apiVersion', '"flyball.dev/v1"', 'must be flyball.dev/v1alpha1'],
  ['kind is required', withTop({ kind: undefined }), 'kind', '', 'is required: specify RateLimitPolicy'],
  ['kind must be one of the two policy kinds', withTop({ kind: 'RatelimitPolicy' }), 'kind', '"RatelimitPolicy"', 'did you mean RateLimitPolicy?'],
  ['an unrelated Kubernetes kind is rejected', withTop({ kind: 'ConfigMap' }), 'kind', '"ConfigMap"', 'must be RateLimitPolicy or ClusterRateLimitPolicy'],
  ['metadata is required', withTop({ metadata: undefined }), 'metadata', '', 'is required: specify a map with the fields name, namespace'],
  ['name is required', withTop({ metadata: {} }), 'metadata.name', '', 'is required: specify a name'],
  ['name may not contain upper-case letters', withTop({ metadata: { name: 'Sample' } }), 'metadata.name', '"Sample"', 'lower-case letters'],
  ['name may not end with a dash', withTop({ metadata: { name: 'a-' } }), 'metadata.name', '"a-"', 'lower-case letters'],
  ['name has at most 253 characters', withTop({ metadata: { name: 'a'.repeat(254) } }), 'metadata.name', '"aaa', 'at most 253 characters'],
  ['namespace may not contain dots', withTop({ metadata: { name: 'a', namespace: 'a.b' } }), 'metadata.namespace', '"a.b"', 'letters, digits and dashes'],
  ['namespace has at most 63 characters', withTop({ metadata: { name: 'a', namespace: 'a'.repeat(64) } }), 'metadata.namespace', '"aaa', 'at most 63'],
  ['namespace may not be empty', withTop({ metadata: { name: 'a', namespace: null } }), 'metadata.namespace', 'null', 'not empty: specify a value or remove the field'],
  ['unknown metadata fields are rejected', withTop({ metadata: { name: 'a', lables: {} } }), 'metadata.lables', '{}', 'did you mean labels?'],
  ['annotations are strings', withTop({ metadata: { name: 'a', annotations: { 'a/b': 1 } } }), 'metadata.annotations["a/b"]', '1', 'a quoted string'],
  ['unknown top-level fields are rejected', withTop({ specs: 1 }), 'specs', '1', 'did you mean spec?'],
  ['a spec field at the top level is rejected', withTop({ limits: [] }), 'limits', '[]', 'limits belongs in spec'],
  ['spec is required', withTop({ spec: undefined }), 'spec', '', 'is required: specify a map with the fields selector, mode'],
  ['spec may not be empty', withTop({ spec: null }), 'spec', 'null', 'must be a map with the fields selector'],
  ['a policy must enforce something', withTop({ spec: {} }), 'spec', '{}', 'has nothing to enforce: specify limits, restrictedTools or allowedTools'],
  ['anomaly action Off alone enforces nothing', withTop({ spec: { anomaly: { action: 'Off' } } }), 'spec', '{"anomaly":{"action":"Off"}}', 'has nothing to enforce'],
  ['anomaly action false (how kubectl reads Off) enforces nothing', withTop({ spec: { anomaly: { action: false } } }), 'spec', '{"anomaly":{"action":false}}', 'has nothing to enforce'],
  ['an anomaly without action enforces nothing', withTop({ spec: { anomaly: {} } }), 'spec', '{"anomaly":{}}', 'has nothing to enforce'],
  ['cache misses cannot have their own action', withTop({ spec: { anomaly: { action: 'Alert', cacheMisses: 'Throttle' } } }), 'spec.anomaly.cacheMisses', '"Throttle"', 'action'],
  ['allowing all tools enforces nothing', withTop({ spec: { allowedTools: ['a', '*'] } }), 'spec', '{"allowedTools":["a","*"]}', 'has nothing to enforce'],
  ['defaults enforce nothing', withTop({ spec: { mode: 'Shadow', selector: {}, priority: 'Normal', failureMode: 'Share', restrictedTools: [] } }), 'spec', '{"mode"', 'has nothing to enforce'],
  ['an empty restrictedTools enforces nothing', withTop({ spec: { restrictedTools: [] } }), 'spec', '{"restrictedTools":[]}', 'has nothing to enforce'],
];

// biome-ignore format: one row per line
const SPEC_ROWS: readonly BadPolicy[] = [
  ['mode must be Enforce or Shadow', withSpec({ mode: 'shadow' }), 'spec.mode', '"shadow"', 'did you mean Shadow?'],
  ['an enum value must be a string', withSpec({ mode: true }), 'spec.mode', 'true', 'must be Enforce or Shadow'],
  ['priority must be a known value', withSpec({ priority: 'Medium' }), 'spec.priority', '"Medium"', 'one of Critical, High, Normal, Low, Background'],
  ['failureMode must be a known value', withSpec({ failureMode: 'Opn' }), 'spec.failureMode', '"Opn"', 'did you mean Open?'],
  ['matchExpressions is a list', withSelector({ matchExpressions: {} }), 'spec.selector.matchExpressions', '{}', 'a list of 0 to 32 requirements'],
  ['matchExpressions has at most 32 items', withSelector({ matchExpressions: Array(33).fill({ key: 'a', operator: 'Exists' }) }), 'spec.selector.matchExpressions', '[{"key"', 'a list of 0 to 32 requirements'],
  ['a requirement has a key', withExpression({ operator: 'Exists' }), 'spec.selector.matchExpressions[0].key', '', 'is required: specify a label key'],
  ['a requirement has an operator', withExpression({ key: 'app' }), 'spec.selector.matchExpressions[0].operator', '', 'is required: specify one of In, NotIn, Exists, DoesNotExist'],
  ['a selector operator must be a known value', withExpression({ key: 'app', operator: 'NotExists' }), 'spec.selector.matchExpressions[0].operator', '"NotExists"', 'must be one of In, NotIn, Exists, DoesNotExist'],
  ['In needs values', withExpression({ key: 'app', operator: 'In' }), 'spec.selector.matchExpressions[0]', '{"key"', 'requires values with operator In: add at least one value'],
  ['NotIn needs a value', withExpression({ key: 'app', operator: 'NotIn', values: [] }), 'spec.selector.matchExpressions[0].values', '[]', 'must contain at least one value with operator NotIn'],
  ['Exists takes no values', withExpression({ key: 'app', operator: 'Exists', values: ['a'] }), 'spec.selector.matchExpressions[0].values', '["a"]', 'requires operator In or NotIn: remove it, or set operator: In'],
  ['DoesNotExist takes no values', withExpression({ key: 'app', operator: 'DoesNotExist', values: ['a'] }), 'spec.selector.matchExpressions[0].values', '["a"]', 'remove it, or set operator: NotIn'],
  ['values has at most 32 items', withExpression({ key: 'app', operator: 'In', values: Array(33).fill('a') }), 'spec.selector.matchExpressions[0].values', '["a"', 'a list of 0 to 32 label values'],
  ['values must be valid label values', withExpression({ key: 'app', operator: 'In', values: ['a b'] }), 'spec.selector.matchExpressions[0].values[0]', '"a b"', 'a label value'],
  ['`value` is corrected to `values`', withExpression({ key: 'app', operator: 'In', value: ['a'] }), 'spec.selector.matchExpressions[0].value', '["a"]', 'did you mean values?'],
  ['a key must be a valid label key', withExpression({ key: 'a b', operator: 'Exists' }), 'spec.selector.matchExpressions[0].key', '"a b"', 'must be a label key'],
  ['namespaceSelector is validated like selector', withNamespaceSelector({ matchExpressions: [{ key: 'team', operator: 'In' }] }), 'spec.namespaceSelector.matchExpressions[0]', '{"key"', 'requires values'],
  ['a namespaceSelector has labels', withNamespaceSelector({ matchLabels: { team: 5 } }), 'spec.namespaceSelector.matchLabels.team', '5', 'must be a quoted string'],
  ['labels directly under selector are rejected', withSpec({ selector: { app: 'x' } }), 'spec.selector.app', '"x"', 'valid fields are matchLabels, matchExpressions'],
  ['label values are strings', withSpec({ selector: { matchLabels: { version: 1 } } }), 'spec.selector.matchLabels.version', '1', 'must be a quoted string'],
  ['label values may not contain spaces', withSpec({ selector: { matchLabels: { app: 'a b' } } }), 'spec.selector.matchLabels.app', '"a b"', 'a label value'],
  ['label values have a maximum length', withSpec({ selector: { matchLabels: { app: 'a'.repeat(64) } } }), 'spec.selector.matchLabels.app', '"aaa', 'at most 63'],
  ['label keys must be well-formed', withSpec({ selector: { matchLabels: { 'a b': 'x' } } }), 'spec.selector.matchLabels["a b"]', '"x"', 'has an invalid key: must be a label key'],
  ['matchLabels has at most 32 labels', withSpec({ selector: { matchLabels: manyLabels } }), 'spec.selector.matchLabels', '{"k0"', 'at most 32 labels'],
  ['matchLabels is a map', withSpec({ selector: { matchLabels: ['app'] } }), 'spec.selector.matchLabels', '["app"]', 'a map of strings'],
  ['namespaceSelector requires a ClusterRateLimitPolicy', withSpec({ namespaceSelector: {} }), 'spec.namespaceSelector', '{}', 'only valid in a ClusterRateLimitPolicy'],
  ['limits is a list', withSpec({ limits: { calls: {} } }), 'spec.limits', '{"calls":{}}', 'must be a list of 1 to 32 limits'],
  ['limits may not be empty', withSpec({ limits: [] }), 'spec.limits', '[]', 'must be a list of 1 to 32 limits'],
  ['limits has at most 32 items', withSpec({ limits: manyLimits }), 'spec.limits', '[{"name"', 'must be a list of 1 to 32 limits'],
  ['`limit` is corrected to `limits`', withSpec({ limit: [] }), 'spec.limit', '[]', 'did you mean limits?'],
  ['a limit field directly under spec is rejected', withSpec({ unit: 'Requests' }), 'spec.unit', '"Requests"', 'unit belongs in spec.limits[]'],
  ['the error for an unknown field lists the valid fields', withSpec({ foo: 1 }), 'spec.foo', '1', 'valid fields are selector, mode, priority'],
  ['restrictedTools is a list', withSpec({ restrictedTools: 'x' }), 'spec.restrictedTools', '"x"', 'a list of 0 to 32 globs'],
  ['restrictedTools has at most 32 items', withSpec({ restrictedTools: manyGlobs }), 'spec.restrictedTools', '["x0"', 'a list of 0 to 32 globs'],
  ['a glob may not contain character classes', withSpec({ restrictedTools: ['db_[ab]'] }), 'spec.restrictedTools[0]', '"db_[ab]"', 'the only wildcards are * (any characters) and ? (one character)'],
  ['a glob may not be a regex', withSpec({ restrictedTools: ['^delete_(a|b)$'] }), 'spec.restrictedTools[0]', '"^delete_(a|b)$"', 'the only wildcards are * (any characters) and ? (one character)'],
  ['a glob may not contain spaces', withSpec({ restrictedTools: ['a b'] }), 'spec.restrictedTools[0]', '"a b"', 'may not contain spaces: name a tool'],
  ['a command is not a tool', withSpec({ requireApproval: [{ tools: ['git push'] }] }), 'spec.requireApproval[0].tools[0]', '"git push"', 'an action such as action:Push, not a command'],
  ['a model may not contain spaces', withLimit({ match: { models: ['Claude Opus'] } }), 'spec.limits[0].match.models[0]', '"Claude Opus"', 'may not contain spaces: use ?'],
  ['an approval lists actions as tools', withSpec({ requireApproval: [{ tools: ['x'], actions: ['Push'] }] }), 'spec.requireApproval[0].actions', '["Push"]', 'list actions in tools, such as action:Push'],
  ['a rule names an action in tools', withSpec({ requireApproval: [{ tools: ['x'], action: 'publish' }] }), 'spec.requireApproval[0].action', '"publish"', 'list actions in tools, such as action:Publish'],
  ["a limit's own action belongs in onLimit", withLimit({ action: 'Deny' }), 'spec.limits[0].action', '"Deny"', 'belongs in spec.limits[].onLimit'],
  ['an action with a space after its colon is a map', withSpec({ restrictedTools: [{ action: 'Push' }] }), 'spec.restrictedTools[0]', '{"action":"Push"}', 'makes it a map: write action:Push'],
  ['a model with a space after its colon is a map', withLimit({ match: { models: [{ qwen3: '8b' }] } }), 'spec.limits[0].match.models[0]', '{"qwen3":"8b"}', 'makes it a map: remove the space'],
  ['users are matched with a condition', withLimit({ match: { users: ['a'] } }), 'spec.limits[0].match.users', '["a"]', `use when: 'call.user in ["NAME"]'`],
  ['a domain is in lower case', withSpec({ knownDomains: ['https://ACME.com/'] }), 'spec.knownDomains[0]', '"https://ACME.com/"', 'did you mean acme.com?'],
  ['a limit lists actions as tools', withLimit({ actions: ['Push'] }), 'spec.limits[0].actions', '["Push"]', 'list actions in match.tools'],
  ['a spec lists actions as tools', withSpec({ actions: ['Push'] }), 'spec.actions', '["Push"]', 'list actions in restrictedTools'],
  ['a glob may not be empty', withSpec({ allowedTools: [''] }), 'spec.allowedTools[0]', '""', 'must be a glob'],
  ['a glob has a maximum length', withSpec({ allowedTools: ['a'.repeat(129)] }), 'spec.allowedTools[0]', '"aaa', 'at most 128 characters'],
  ['restricted tools may not be repeated', withSpec({ restrictedTools: ['a', 'b', 'a'] }), 'spec.restrictedTools[2]', '"a"', 'is a duplicate entry: remove it'],
  ['allowed tools may not be repeated', withSpec({ allowedTools: ['a', 'a'] }), 'spec.allowedTools[1]', '"a"', 'is a duplicate entry: remove it'],
  ['tools that require approval may not be repeated', withSpec({ requireApproval: [{ tools: ['a', 'a'] }] }), 'spec.requireApproval[0].tools[1]', '"a"', 'is a duplicate entry'],
  ['the condition of an approval is an expression', withSpec({ requireApproval: [{ tools: ['a'], when: 'amount > 1' }] }), 'spec.requireApproval[0].when', '"amount > 1"', 'attributes must start with "call."'],
  ['a glob is a string', withSpec({ allowedTools: [5] }), 'spec.allowedTools[0]', '5', 'must be a glob'],
];

// biome-ignore format: one row per line
const LIMIT_ROWS: readonly BadPolicy[] = [
  ['a limit is a map', withSpec({ limits: ['calls'] }), 'spec.limits[0]', '"calls"', 'must be a map with the fields name, match, per, unit'],
  ['a limit may not be empty', withSpec({ limits: [null] }), 'spec.limits[0]', 'null', 'must be a map with the fields name'],
  ['a limit has a name', withLimit({ name: undefined }), 'spec.limits[0].name', '', 'is required: specify a name'],
  ['a limit name must be well-formed', withLimit({ name: 'a_b' }), 'spec.limits[0].name', '"a_b"', 'such as tokens-per-user'],
  ['limit names are unique', withSpec({ limits: [writtenLimit({}), writtenLimit({})] }), 'spec.limits[1].name', '"calls"', 'duplicates the name of spec.limits[0]'],
  ['a limit has a unit', withLimit({ unit: undefined }), 'spec.limits[0].unit', '', 'is required: specify one of Requests, ToolCalls'],
  ['a unit must be spelled exactly', withLimit({ unit: 'outputTokens' }), 'spec.limits[0].unit', '"outputTokens"', 'did you mean OutputTokens?'],
  ['a limit needs rates, budget or max', withLimit({ rates: undefined }), 'spec.limits[0]', '{"name":"calls","unit":"Requests"}', 'requires exactly one of rates, budget and max: add rates'],
  ['a concurrency limit has max', withLimit(noRates), 'spec.limits[0]', '{"name"', 'add max'],
  ['max is for Concurrency only', withLimit({ rates: undefined, max: 5 }), 'spec.limits[0].max', '5', 'requires unit Concurrency: use rates for unit Requests'],
  ['Concurrency takes max only', withLimit({ unit: 'Concurrency' }), 'spec.limits[0].rates', '[{"limit":5,"window":"1m"}]', 'may not be used with unit Concurrency: use max'],
  ['max must be an integer', withLimit({ ...noRates, max: 1.5 }), 'spec.limits[0].max', '1.5', 'an integer from 0 to 1000000'],
  ['max may not be a string', withLimit({ ...noRates, max: '10' }), 'spec.limits[0].max', '"10"', 'an integer'],
  ['max may not be negative', withLimit({ ...noRates, max: -1 }), 'spec.limits[0].max', '-1', 'from 0 to'],
  ['max has an upper bound', withLimit({ ...noRates, max: 1e7 }), 'spec.limits[0].max', '10000000', 'to 1000000'],
  ['per accepts only key parts', withLimit({ per: ['usr'] }), 'spec.limits[0].per[0]', '"usr"', 'did you mean user?'],
  ['per is a list', withLimit({ per: 'user' }), 'spec.limits[0].per', '"user"', 'a list of 0 to 8 key parts'],
  ['per may not repeat a key part', withLimit({ per: ['user', 'tool', 'user'] }), 'spec.limits[0].per[2]', '"user"', 'is a duplicate entry'],
  ['unknown match fields are rejected', withLimit({ match: { tool: ['x'] } }), 'spec.limits[0].match.tool', '["x"]', 'did you mean tools?'],
  ['a match field directly under a limit is rejected', withLimit({ tools: ['x'] }), 'spec.limits[0].tools', '["x"]', 'tools belongs in spec.limits[].match'],
  ['match.kinds must be known values', withLimit({ match: { kinds: ['llm'] } }), 'spec.limits[0].match.kinds[0]', '"llm"', 'did you mean LLM?'],
  ['match.kinds may not be repeated', withLimit({ match: { kinds: ['LLM', 'LLM'] } }), 'spec.limits[0].match.kinds[1]', '"LLM"', 'is a duplicate entry'],
  ['match globs may not be repeated', withLimit({ match: { upstreams: ['a', 'a'] } }), 'spec.limits[0].match.upstreams[1]', '"a"', 'is a duplicate entry'],
  ['a match list may not be empty', withLimit({ match: { models: [] } }), 'spec.limits[0].match.models', '[]', 'a list of 1 to 32 globs'],
  ['match globs must be well-formed', withLimit({ match: { upstreams: ['{a,b}'] } }), 'spec.limits[0].match.upstreams[0]', '"{a,b}"', 'the only wildcards are * (any characters) and ? (one character)'],
  ['reserve must be Learned or Strict', withLimit({ unit: 'TotalTokens', reserve: 'strict' }), 'spec.limits[0].reserve', '"strict"', 'did you mean Strict?'],
  ['onLimit is a map', withLimit({ onLimit: 'Deny' }), 'spec.limits[0].onLimit', '"Deny"', 'must be a map with the fields action, maxWait'],
  ['action must be Hold, Deny or Ask', withLimit({ onLimit: { action: 'Wait' } }), 'spec.limits[0].onLimit.action', '"Wait"', 'must be one of Hold, Deny, Ask'],
  ['maxWait is a duration', withLimit({ onLimit: { maxWait: 2 } }), 'spec.limits[0].onLimit.maxWait', '2', 'must be a duration such as 500ms'],
  ['maxWait is above zero', withLimit({ onLimit: { maxWait: '0s' } }), 'spec.limits[0].onLimit.maxWait', '"0s"', 'from 1ms to 60s'],
  ['maxWait is at most a minute', withLimit({ onLimit: { maxWait: '61s' } }), 'spec.limits[0].onLimit.maxWait', '"61s"', 'from 1ms to 60s'],
  ['Ask needs a budget', withLimit({ onLimit: { action: 'Ask' } }), 'spec.limits[0].onLimit.action', '"Ask"', 'requires a budget: use Hold'],
  ['Ask does not accept maxWait', withLimit({ rates: undefined, budget: { limit: 5, period: 'Day' }, onLimit: { action: 'Ask', maxWait: '2s' } }), 'spec.limits[0].onLimit.maxWait', '"2s"', 'has no effect with action Ask'],
  ['Deny does not accept maxWait', withLimit({ onLimit: { action: 'Deny', maxWait: '2s' } }), 'spec.limits[0].onLimit.maxWait', '"2s"', 'has no effect with action Deny'],
  ['an onLimit field directly under a limit is rejected', withLimit({ maxwait: '2s' }), 'spec.limits[0].maxwait', '"2s"', 'maxWait belongs in spec.limits[].onLimit'],
  ['warnAt is a list', withLimit({ warnAt: 80 }), 'spec.limits[0].warnAt', '80', 'a list of 0 to 10 percentages'],
  ['warnAt must contain percentages', withLimit({ warnAt: [0] }), 'spec.limits[0].warnAt[0]', '0', 'from 1 to 100'],
  ['warnAt is at most 100', withLimit({ warnAt: [101] }), 'spec.limits[0].warnAt[0]', '101', 'from 1 to 100'],
  ['warnAt values may not be repeated', withLimit({ warnAt: [50, 50] }), 'spec.limits[0].warnAt[1]', '50', 'is a duplicate entry'],
  ['the mode of a limit must be a known value', withLimit({ mode: 'Audit' }), 'spec.limits[0].mode', '"Audit"', 'must be Enforce or Shadow'],
];

// biome-ignore format: one row per line
const EFFECT_ROWS: readonly BadPolicy[] = [
  ['a USD limit cannot match tools', withDollarsFor({ tools: ['x'] }), 'spec.limits[0].match.tools', '["x"]', 'is not supported with unit USD: remove it to limit the cost of model calls and tools together, or use unit ToolCalls'],
  ['a token limit cannot match tools', withLimit({ unit: 'TotalTokens', match: { kinds: ['HTTP', 'LLM'], tools: ['x'] } }), 'spec.limits[0].match.tools', '["x"]', 'has no effect with unit TotalTokens'],
  ['an input token limit cannot match tools', withLimit({ unit: 'InputTokens', match: { tools: ['x'] } }), 'spec.limits[0].match.tools', '["x"]', 'has no effect with unit InputTokens'],
  ['an output token limit cannot match tools', withLimit({ unit: 'OutputTokens', match: { tools: ['x'] } }), 'spec.limits[0].match.tools', '["x"]', 'has no effect with unit OutputTokens'],
  ['a USD limit must match model calls', withDollarsFor({ kinds: ['HTTP'] }), 'spec.limits[0].match.kinds', '["HTTP"]', 'must include LLM with unit USD: add LLM, or use unit Requests'],
  ['only model calls cost tokens', withLimit({ unit: 'OutputTokens', match: { kinds: ['HTTP'] } }), 'spec.limits[0].match.kinds', '["HTTP"]', 'matches no calls that consume OutputTokens'],
  ['a match on model calls cannot name tools', withLimit({ match: { kinds: ['LLM'], tools: ['x'] } }), 'spec.limits[0].match.tools', '["x"]', 'has no effect unless match.kinds includes Tool: add Tool to match.kinds, or remove this field'],
  ['only model calls have a model', withLimit({ match: { kinds: ['HTTP'], models: ['*'] } }), 'spec.limits[0].match.models', '["*"]', 'has no effect unless match.kinds includes LLM, because only LLM calls have a model: add LLM, or remove this field'],
  ['a match cannot require both a tool and a model', withLimit({ match: { models: ['m'], tools: ['x'] } }), 'spec.limits[0].match.models', '["m"]', 'cannot be combined with match.tools, because tool calls have no model: use two separate limits'],
  ['reserve has no effect with unit Requests', withLimit({ reserve: 'Learned' }), 'spec.limits[0].reserve', '"Learned"', 'has no effect with unit Requests, because every call counts as exactly 1: remove it'],
  ['cacheReads has no effect with unit OutputTokens', withLimit({ unit: 'OutputTokens', cacheReads: 'Count' }), 'spec.limits[0].cacheReads', '"Count"', 'has no effect with unit OutputTokens, which does not count input tokens: remove it'],
  ['cacheReads has no effect with unit USD', withLimit({ unit: 'USD', rates: [{ limit: '5', window: '1h' }], cacheReads: 'Ignore' }), 'spec.limits[0].cacheReads', '"Ignore"', 'has no effect with unit USD, which uses the price of cached tokens: remove it'],
  ['reserve has no effect with unit Concurrency', withLimit({ ...noRates, max: 5, reserve: 'Strict' }), 'spec.limits[0].reserve', '"Strict"', 'has no effect with unit Concurrency'],
  ['a ToolCalls limit cannot match only model calls', withLimit({ unit: 'ToolCalls', match: { kinds: ['LLM'] } }), 'spec.limits[0].match.kinds', '["LLM"]', 'matches no calls that consume ToolCalls, because only tool calls do: add Tool, or use unit Requests'],
  ['a ToolCalls limit cannot match models', withLimit({ unit: 'ToolCalls', match: { models: ['m'] } }), 'spec.limits[0].match.models', '["m"]', 'has no effect with unit ToolCalls, because tool calls have no model: remove it'],
  ['reserve has no effect with unit ToolCalls', withLimit({ unit: 'ToolCalls', reserve: 'Strict' }), 'spec.limits[0].reserve', '"Strict"', 'has no effect with unit ToolCalls'],
  ['a strict rate cannot use reserve Learned', withLimit({ unit: 'TotalTokens', reserve: 'Learned', rates: [rate, { limit: 9, window: '1h', strict: true }] }), 'spec.limits[0].reserve', '"Learned"', 'may not be Learned with a strict rate'],
  ['maxWait has no effect with limit 0', withLimit({ rates: [{ limit: 0, window: '1m' }], onLimit: { maxWait: '5s' } }), 'spec.limits[0].onLimit', '{"maxWait":"5s"}', 'has no effect with limit 0, which denies every call: remove it'],
  ['action Deny has no effect with limit 0', withLimit({ unit: 'USD', rates: [{ limit: 5, window: '1h' }, { limit: '0.00', window: '1m' }], onLimit: { action: 'Deny' } }), 'spec.limits[0].onLimit', '{"action":"Deny"}', 'has no effect with limit 0'],
  ['warnAt has no effect with limit 0', withLimit({ rates: [{ limit: 0, window: '1m' }], warnAt: [80] }), 'spec.limits[0].warnAt', '[80]', 'has no effect with limit 0, which denies every call: remove it'],
  ['action Hold has no effect with max 0', withLimit({ ...noRates, max: 0, onLimit: { action: 'Hold' } }), 'spec.limits[0].onLimit', '{"action":"Hold"}', 'has no effect with max 0, which denies every call: remove it'],
  ['warnAt has no effect with max 0', withLimit({ ...noRates, max: 0, warnAt: [50] }), 'spec.limits[0].warnAt', '[50]', 'has no effect with max 0'],
];

// biome-ignore format: one row per line
const RATE_ROWS: readonly BadPolicy[] = [
  ['rates is a list', withLimit({ rates: rate }), 'spec.limits[0].rates', '{"limit":5,"window":"1m"}', 'a list of 1 to 4 rates'],
  ['rates may not be empty', withLimit({ rates: [] }), 'spec.limits[0].rates', '[]', 'a list of 1 to 4 rates'],
  ['rates has at most 4 items', withLimit({ rates: manyRates }), 'spec.limits[0].rates', '[{"limit"', 'a list of 1 to 4 rates'],
  ['a window directly under a limit is rejected', withLimit({ window: '1m' }), 'spec.limits[0].window', '"1m"', 'window belongs in spec.limits[].rates[]'],
  ['a rate has a limit', withRate({ limit: undefined }), 'spec.limits[0].rates[0].limit', '', 'is required: specify an amount'],
  ['a rate has a window', withRate({ window: undefined }), 'spec.limits[0].rates[0].window', '', 'is required: specify a duration'],
  ['unknown rate fields are rejected', withRate({ windows: '1m' }), 'spec.limits[0].rates[0].windows', '"1m"', 'did you mean window?'],
  ['a window is a duration', withRate({ window: '1 hour' }), 'spec.limits[0].rates[0].window', '"1 hour"', 'must be a duration'],
  ['a window has a unit', withRate({ window: 60 }), 'spec.limits[0].rates[0].window', '60', 'must be a duration'],
  ['days must be written in hours', withRate({ window: '1d' }), 'spec.limits[0].rates[0].window', '"1d"', 'must be a duration'],
  ['a window is at least a second', withRate({ window: '999ms' }), 'spec.limits[0].rates[0].window', '"999ms"', 'must be from 1s to 744h'],
  ['a window is at most 744 hours', withRate({ window: '744h1ms' }), 'spec.limits[0].rates[0].window', '"744h1ms"', 'must be from 1s to 744h'],
  ['windows must have distinct durations', withLimit({ rates: [rate, { limit: 9, window: '60s' }] }), 'spec.limits[0].rates[1].window', '"60s"', 'duplicates the window of rates[0]'],
  ['a limit may not be a fraction', withRate({ limit: 1.5 }), 'spec.limits[0].rates[0].limit', '1.5', 'an integer with an optional suffix k, M or G'],
  ['a limit may not be a decimal string', withRate({ limit: '1.5' }), 'spec.limits[0].rates[0].limit', '"1.5"', 'an integer with an optional suffix k, M or G'],
  ['a limit may not be negative', withRate({ limit: -5 }), 'spec.limits[0].rates[0].limit', '-5', 'an integer'],
  ['a suffix is case-sensitive', withRate({ limit: '10K' }), 'spec.limits[0].rates[0].limit', '"10K"', 'k, M or G'],
  ['a limit has at most 12 digits', withRate({ limit: '1000000000000' }), 'spec.limits[0].rates[0].limit', '"1000000000000"', 'k, M or G'],
  ['a limit is an amount', withRate({ limit: true }), 'spec.limits[0].rates[0].limit', 'true', 'must be an amount'],
  ['a limit may not be infinite', withRate({ limit: Number.POSITIVE_INFINITY }), 'spec.limits[0].rates[0].limit', 'Infinity', 'an integer'],
  ['a limit must be small enough to count exactly', withRate({ limit: '1000001G' }), 'spec.limits[0].rates[0].limit', '"1000001G"', 'is too large to count exactly: must be at most 1000000000000000'],
  ['a numeric limit must be small enough to count exactly', withRate({ limit: 1e16 }), 'spec.limits[0].rates[0].limit', '10000000000000000', 'too large'],
  ['a burst must be small enough to count exactly', withRate({ burst: '999999999999G' }), 'spec.limits[0].rates[0].burst', '"999999999999G"', 'too large'],
  ['a burst is an amount', withRate({ burst: '5s' }), 'spec.limits[0].rates[0].burst', '"5s"', 'k, M or G'],
  ['a burst may not be null', withRate({ burst: null }), 'spec.limits[0].rates[0].burst', 'null', 'not empty'],
  ['a burst must be above 0', withRate({ burst: 0 }), 'spec.limits[0].rates[0].burst', '0', 'must be greater than 0: to deny all calls'],
  ['burst has no effect with limit 0', withRate({ limit: 0, burst: 5 }), 'spec.limits[0].rates[0].burst', '5', 'has no effect with limit 0'],
  ['a Total budget cannot be paced', withLimit({ rates: undefined, budget: { limit: 5, period: 'Total', pace: { headStartPercent: 10 } } }), 'spec.limits[0].budget.pace', '{"headStartPercent":10}', 'cannot be combined with period Total'],
  ['tellModelAtPercent cannot be used with unit ToolCalls', withLimit({ unit: 'ToolCalls', rates: undefined, budget: { limit: 5, period: 'Day', tellModelAtPercent: 90 } }), 'spec.limits[0].budget.tellModelAtPercent', '90', 'requires a budget in USD, requests or tokens'],
  ['assumeMaxCost needs an estimated unit', withLimit({ rates: undefined, budget: { limit: 5, period: 'Day', assumeMaxCost: 'Always' } }), 'spec.limits[0].budget.assumeMaxCost', '"Always"', 'requires a budget in USD or tokens'],
  ['assumeMaxCost has no effect on a strict budget', withLimit({ unit: 'TotalTokens', reserve: 'Strict', rates: undefined, budget: { limit: 5, period: 'Day', assumeMaxCost: 'Never' } }), 'spec.limits[0].budget.assumeMaxCost', '"Never"', 'has no effect with reserve: Strict'],
  ['cheaper models need a budget', withLimit({ unit: 'USD', rates: [{ limit: '5', window: '1m' }], cheaperModels: [cheaper] }), 'spec.limits[0].cheaperModels', '[{', 'requires a budget in USD'],
  ['cheaper models need unit USD', withLimit({ ...daily, unit: 'TotalTokens', cheaperModels: [cheaper] }), 'spec.limits[0].cheaperModels', '[{', 'requires a budget in USD'],
  ['a model cannot be its own cheaper model', withLimit({ ...daily, cheaperModels: [{ ...cheaper, with: 'a' }] }), 'spec.limits[0].cheaperModels[0].with', '"a"', 'specify a cheaper model'],
  ['cheaper models may not be repeated', withLimit({ ...daily, cheaperModels: [cheaper, cheaper] }), 'spec.limits[0].cheaperModels[1]', '{', 'a duplicate entry'],
  ['a dollar amount may not be a float', withDollars(25.5), 'spec.limits[0].rates[0].limit', '25.5', 'a dollar amount as a quoted string'],
  ['a dollar amount may not have a suffix', withDollars('10k'), 'spec.limits[0].rates[0].limit', '"10k"', 'a dollar amount as a quoted string'],
  ['dollars have at most six decimals', withDollars('0.0000001'), 'spec.limits[0].rates[0].limit', '"0.0000001"', 'at most six decimal places'],
  ['a dollar amount may not have a currency sign', withDollars('$5'), 'spec.limits[0].rates[0].limit', '"$5"', 'a dollar amount as a quoted'],
  ['a dollar amount must be small enough to count exactly', withDollars('1000000000.01'), 'spec.limits[0].rates[0].limit', '"1000000000.01"', 'at most 1000000000 dollars'],
  ['the burst of a USD limit must be a dollar amount', withDollars('5.00', '1k'), 'spec.limits[0].rates[0].burst', '"1k"', 'a dollar amount as a quoted'],
  ['strict has no effect with limit 0', withRate({ limit: 0, strict: true }), 'spec.limits[0].rates[0].strict', 'true', 'has no effect with limit 0, which denies every call: remove it'],
  ['burst has no effect on a strict limit of up to 100 requests', withRate({ limit: 100, burst: 9, strict: true }), 'spec.limits[0].rates[0].burst', '9', 'has no effect on a strict rate of up to 100 Requests, which counts calls individually: remove it'],
  ['a strict burst must leave something to refill', withRate({ limit: 101, burst: 101, strict: true }), 'spec.limits[0].rates[0].burst', '101', 'must be less than limit when strict is true'],
  ['a strict burst must exceed the default bucket size', withRate({ limit: 101, burst: 20, strict: true }), 'spec.limits[0].rates[0].burst', '20', 'has no effect on a strict rate, whose burst is at least a fifth of limit'],
  ['a strict limit must refill', withLimit({ unit: 'TotalTokens', rates: [{ limit: 1, window: '1m', strict: true }] }), 'spec.limits[0].rates[0].limit', '1', 'is too small for a strict rate'],
  ['strict is true or false', withRate({ strict: 'yes' }), 'spec.limits[0].rates[0].strict', '"yes"', 'must be true or false'],
];

const sessions = (given: object, rateGiven: object = {}) =>
  withLimit({ unit: 'Sessions', rates: [{ limit: 20, window: '10m', ...rateGiven }], ...given });

// biome-ignore format: one row per line
const SESSION_ROWS: readonly BadPolicy[] = [
  ['a Sessions limit has only one window', sessions({ rates: [rate, { limit: 9, window: '1h' }] }), 'spec.limits[0].rates[1]', '{"limit":9,"window":"1h"}', 'is not allowed, because unit Sessions supports only one rate: define a separate limit for each window'],
  ['a Sessions limit has an upper bound', sessions({}, { limit: 10_001 }), 'spec.limits[0].rates[0].limit', '10001', 'must be at most 10000 with unit Sessions'],
  ['a Sessions limit cannot have a burst', sessions({}, { burst: 5 }), 'spec.limits[0].rates[0].burst', '5', 'has no effect with unit Sessions, which is exact: remove it'],
  ['strict has no effect with unit Sessions', sessions({}, { strict: true }), 'spec.limits[0].rates[0].strict', 'true', 'has no effect with unit Sessions, which is exact: remove it'],
  ['a Sessions limit cannot be keyed by session', sessions({ per: ['user', 'session'] }), 'spec.limits[0].per[1]', '"session"', 'may not be session with unit Sessions'],
  ['a Sessions limit cannot set reserve', sessions({ reserve: 'Strict' }), 'spec.limits[0].reserve', '"Strict"', 'has no effect with unit Sessions: remove it'],
  ['a Sessions limit cannot use max', sessions({ rates: undefined, max: 5 }), 'spec.limits[0].max', '5', 'requires unit Concurrency: use rates for unit Sessions'],
];

const sum = (fields: object) =>
  withLimit({ unit: 'ArgumentSum', argument: 'amount', match: { tools: ['refund'] }, ...fields });

// biome-ignore format: one row per line
const FAMILY_ROWS: readonly BadPolicy[] = [
  ['spec.sessions may not be empty', withSpec({ sessions: {} }), 'spec.sessions', '{}', 'specify maxSubagentDepth or maxAge'],
  ['maxAge is at least a second', withSpec({ sessions: { maxAge: '999ms' } }), 'spec.sessions.maxAge', '"999ms"', 'must be from 1s to 744h'],
  ['maxAge is at most a month', withSpec({ sessions: { maxAge: '745h' } }), 'spec.sessions.maxAge', '"745h"', 'must be from 1s to 744h'],
  ['an argument sum must name its argument', sum({ argument: undefined }), 'spec.limits[0]', '{', 'specify the tool argument to sum'],
  ['an argument sum must name its tools', sum({ match: undefined }), 'spec.limits[0]', '{', 'add match.tools'],
  ['only an argument sum may name an argument', sum({ unit: 'ToolCalls' }), 'spec.limits[0].argument', '"amount"', 'has no effect with unit ToolCalls'],
  ['an argument sum cannot set reserve', sum({ reserve: 'Strict' }), 'spec.limits[0].reserve', '"Strict"', 'which is exact: remove it'],
  ['the limit of an argument sum must be above 0', sum({ rates: [{ limit: '0.00', window: '1m' }] }), 'spec.limits[0].rates[0].limit', '"0.00"', 'deny the tool with restrictedTools'],
];

const overridden = (override: object, fields: object = {}) =>
  withLimit({
    per: ['label:team'],
    overrides: [{ key: { 'label:team': 'a' }, limit: 9, ...override }],
    ...fields,
  });
const strictly = (limit: number) => ({ rates: [{ limit, window: '1m', strict: true }] });
const everywhere = (budget: object, fields: object = {}) =>
  withLimit({
    rates: undefined,
    budget: { limit: 5, period: 'Day', scope: 'AllClusters', ...budget },
    ...fields,
  });
const OVERRIDE = 'spec.limits[0].overrides[0]';

// biome-ignore format: one row per line
const KEY_ROWS: readonly BadPolicy[] = [
  ['a custom key part needs a label:, claim: or tag: prefix', withLimit({ per: ['department'] }), 'spec.limits[0].per[0]', '"department"', 'label:NAME, claim:NAME or tag:NAME'],
  ['a tag must be lower case', withLimit({ per: ['tag:Project'] }), 'spec.limits[0].per[0]', '"tag:Project"', 'tag names must be lower case'],
  ['match.keys accepts only custom key parts', withLimit({ match: { keys: { user: ['ann'] } } }), 'spec.limits[0].match.keys.user', '["ann"]', 'has an invalid key: must be label:NAME'],
  ['match.keys may not be empty', withLimit({ match: { keys: {} } }), 'spec.limits[0].match.keys', '{}', 'a map of 1 to 8 custom parts'],
  ['a policy has a maximum number of custom key parts', withLimit({ per: [...'abcdefgh'].map((name) => `label:${name}`), match: { when: 'call.keys["tag:a"] == "b"' } }), 'spec', '{', 'references 9 labels, claims and tags'],
  ['an override names a key', overridden({ key: {} }), `${OVERRIDE}.key`, '{}', 'a map of 1 to 8 key parts'],
  ['an override key may use only the parts in per', overridden({ key: { user: 'ann' } }), `${OVERRIDE}.key.user`, '"ann"', 'add it to per'],
  ['an override must use the unit of its limit', overridden({ limit: '2.50' }), `${OVERRIDE}.limit`, '"2.50"', 'an integer'],
  ['an override must end on a valid date', overridden({ until: '2027-02-30T00:00:00Z' }), `${OVERRIDE}.until`, '"2027-02-30T00:00:00Z"', 'a timestamp with a time zone'],
  ['overrides require a limit with a single window', overridden({}, { rates: [{ limit: 5, window: '1m' }, { limit: 9, window: '1h' }] }), 'spec.limits[0].overrides', '[{', 'define a separate limit for each window'],
  ['a Concurrency override has an upper bound', overridden({ limit: '2M' }, { unit: 'Concurrency', rates: undefined, max: 1 }), `${OVERRIDE}.limit`, '"2M"', 'at most 1000000'],
  ['a Sessions override has an upper bound', overridden({ limit: 10_001 }, { unit: 'Sessions' }), `${OVERRIDE}.limit`, '10001', 'at most 10000'],
  ['an override of a strict limit up to 100 must be at most 100', overridden({ limit: 101 }, strictly(100)), `${OVERRIDE}.limit`, '101', 'must be at most 100, like'],
  ['an override of a strict limit above 100 must be above 100', overridden({ limit: 100 }, strictly(101)), `${OVERRIDE}.limit`, '100', 'must be above 100, like'],
  ['a strict override must refill', overridden({ limit: 1 }, { unit: 'TotalTokens', ...strictly(50) }), `${OVERRIDE}.limit`, '1', 'too small for a strict rate'],
  ['pace cannot be used with scope AllClusters', everywhere({ pace: { headStartPercent: 5 } }), 'spec.limits[0].budget.pace', '{', 'cannot be combined with scope AllClusters'],
  ['resetAfterIdle cannot be used with scope AllClusters', everywhere({ period: 'Total', resetAfterIdle: '1h' }), 'spec.limits[0].budget.resetAfterIdle', '"1h"', 'cannot be combined with scope AllClusters'],
  ['action Ask cannot be used with scope AllClusters', everywhere({}, { onLimit: { action: 'Ask' } }), 'spec.limits[0].onLimit.action', '"Ask"', 'flyball budget add against the hub'],
];

/** All invalid policy cases. */
export const BAD_POLICIES: readonly BadPolicy[] = [
  ...DOCUMENT_ROWS,
  ...SPEC_ROWS,
  ...LIMIT_ROWS,
  ...EFFECT_ROWS,
  ...RATE_ROWS,
  ...SESSION_ROWS,
  ...FAMILY_ROWS,
  ...KEY_ROWS,
];
