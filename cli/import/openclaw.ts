// Translates the configuration of an OpenClaw gateway (`openclaw.json`), using the semantics of version 2026.9.6.

import { toAgentName } from '../naming/script-name.ts';
import { isLiteLlm } from './litellm.ts';
import { translateRateLimits } from './openclaw-rate-limits.ts';
import type { SourceValue } from './source-value.ts';
import { ENVIRONMENT, type Translation, toGlob } from './translation.ts';

const SECTIONS = ['agents', 'tools', 'gateway', 'channels', 'models', '$include'];

const DEFAULT_SUBAGENTS = 8;

/** Tool groups, taken from OpenClaw's tool catalog, which is more complete than its documentation. */
const GROUPS: Readonly<Record<string, string>> = {
  fs: 'ls read write edit apply_patch',
  runtime: 'exec process code_execution secrets',
  web: 'web_search web_fetch x_search',
  memory: 'memory_search memory_get',
  sessions:
    'sessions sessions_list sessions_history sessions_search sessions_send sessions_spawn sessions_yield ' +
    'session_status conversations_list conversations_send conversations_turn subagents agents_wait ' +
    'suggest_task dismiss_task github_identity_status github_publish',
  ui: 'browser screen theme dashboard terminal portal canvas show_widget',
  messaging: 'message',
  automation: 'heartbeat_respond automations cron gateway plugins openclaw',
  nodes: 'nodes computer mobile_ui',
  agents: 'agents_list get_goal create_goal update_goal progress_card ask_user skill_workshop',
  media: 'view_image image_generate music_generate video_generate tts pdf',
};

const NOT_IN_OPENCLAW_GROUP = `${GROUPS.fs} exec process canvas`.split(' ');

/**
 * Maps each name to the tools that it expands to. A renamed tool expands to both its old and new name, because older
 * gateways use the old one.
 */
const TOOLS: ReadonlyMap<string, readonly string[]> = new Map([
  ...Object.entries(GROUPS).map(([name, tools]) => [`group:${name}`, tools.split(' ')] as const),
  [
    'group:openclaw',
    Object.values(GROUPS)
      .flatMap((tools) => tools.split(' '))
      .filter((tool) => !NOT_IN_OPENCLAW_GROUP.includes(tool)),
  ],
  ['bash', ['exec']],
  ['apply-patch', ['apply_patch']],
  ['cron', ['automations', 'cron']],
  ['automations', ['automations', 'cron']],
  ['image', ['view_image', 'image']],
]);

/**
 * Reasons for skipping a setting that limits model or tool calls. The first pattern that matches the setting's keys is
 * used.
 */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/\$include$/, 'included files are not read: import each one separately, wrapped in its parent sections'],
  [
    /(?:^|\.)tools\.(?:allow|alsoAllow|profile)$/,
    "Flyball does not have a complete list of OpenClaw's tools: list them in allowedTools",
  ],
  [
    /^tools\.codeMode$/,
    'in code mode, Flyball sees only the exec and wait tools, not the tools that they call',
  ],
  [
    /(?:^|\.)(?:toolsBySender|tools\.(?:deny|byProvider|sandbox|subagents))$/,
    'the setting applies only to certain callers, which Flyball cannot distinguish',
  ],
  [
    /(?:^|\.)tools\.(?:exec|elevated|fs)$/,
    'use restrictedCalls, or an action such as action:DeleteFiles in restrictedTools or requireApproval',
  ],
  [/\.loopDetection$/, 'Flyball has its own loop detection: use anomaly'],
  [/\.max(?:SpawnDepth|Children\w+|TotalPerGroup)$/, "Flyball cannot distinguish OpenClaw's subagents"],
  [/\.(?:maxConcurrent\w*|concurrency)$/, 'Flyball cannot distinguish these calls from other calls'],
  [/^models\..*\.cost$/, 'set prices in a custom price table (docs/reference/files.md#price-table)'],
  [
    /(?:budget|rate_?limits?|per_?(?:minute|hour|day))$/i,
    'Flyball has no equivalent for this setting in this section',
  ],
];

/** Whether the document is an OpenClaw configuration. Some section names overlap with LiteLLM's. */
export function isOpenClaw(root: SourceValue): boolean {
  return root.field('rate_limits').isSet || (root.field(...SECTIONS).isSet && !isLiteLlm(root));
}

/** Translates the configuration into rules, and records unsupported limits as skipped. */
export function translateOpenClaw(root: SourceValue, translation: Translation): void {
  translateRateLimits(root.field('rate_limits'), translation);
  limitRuns(root, translation);
  for (const item of root.field('tools').field('deny').items)
    for (const entry of toolsOf(item, translation))
      translation.add({ list: 'restrictedTools', entry, comments: [] }, [item]);
  // Older versions have a list of agents with ids.
  for (const name of ['entries', 'list'])
    for (const agent of root.field('agents').field(name).children) denyToolsOf(agent, translation);
  translation.leaveOutRest(root, reasonOf);
}

function reasonOf(value: SourceValue): string | undefined {
  const keys = value.keys.join('.');
  const limitsNothing = (each: SourceValue): boolean =>
    each.text === undefined
      ? each.children.every(limitsNothing)
      : each.text === 'full' || /^0(?:\.0*)?$/.test(each.text);
  const reason = REASONS.find(([pattern]) => pattern.test(keys))?.[1];
  return reason === undefined || limitsNothing(value) ? undefined : reason;
}

/**
 * Translates OpenClaw's limits on concurrent runs. A run makes one model call at a time. OpenClaw limits each kind of
 * run separately, but Flyball can see only the total.
 */
function limitRuns(root: SourceValue, translation: Translation): void {
  const defaults = root.field('agents').field('defaults');
  const main = defaults.field('maxConcurrent');
  const subagents = defaults.field('subagents').field('maxConcurrent');
  const lanes = [main, subagents, root.field('cron').field('maxConcurrentRuns')].filter(({ isSet }) => isSet);
  const slots = lanes.flatMap((lane) => translation.amountOf(lane, 'Concurrency') ?? []);
  if (!main.isSet || slots.length < lanes.length) {
    translation.leaveOut(
      lanes,
      'Flyball applies one limit to all runs, so agents.defaults.maxConcurrent and the limit for each other kind of run must be numbers',
    );
    return;
  }
  const all = subagents.isSet ? slots : [...slots, DEFAULT_SUBAGENTS];
  const max = all.reduce((sum, each) => sum + each);
  const comments = [
    `Flyball cannot distinguish agent calls from subagent calls, so they share ${all.join(' + ')} slots.`,
    ...(subagents.isSet ? [] : [`${DEFAULT_SUBAGENTS} is OpenClaw's default for subagents.`]),
  ];
  translation.add(
    {
      list: 'limits',
      entry: { name: 'at-once', match: { kinds: ['LLM'] }, unit: 'Concurrency', max },
      comments,
    },
    lanes,
  );
}

function denyToolsOf(agent: SourceValue, translation: Translation): void {
  const id = (agent.field('id').text ?? agent.key).trim();
  const denied = agent.field('tools').field('deny');
  if (toAgentName(id) !== id) {
    translation.leaveOut([denied], 'the agent id must consist of letters, digits and dashes');
    return;
  }
  for (const item of denied.items) {
    translation.markHandled(agent.field('id'));
    translation.note(
      "Flyball treats a gateway as one agent. Rules for one of the gateway's agents apply only if that agent's base URL contains /@ID: see flyball run --agents.",
    );
    translation.restrict(toolsOf(item, translation), `call.agent == "${id}"`, item);
  }
}

/** Returns the globs for an item of a `deny` list, or an empty list if the item is skipped. */
function toolsOf(item: SourceValue, translation: Translation): readonly string[] {
  const name = item.text?.trim().toLowerCase() ?? '';
  const tools = TOOLS.get(name);
  if (tools !== undefined) return tools;
  if (name === '') translation.leaveOut([item], 'the value is not a tool name');
  else if (ENVIRONMENT.test(name))
    translation.leaveOut(
      [item],
      'the value comes from an environment variable: replace it with the tool name',
    );
  else if (name.startsWith('group:') || name === 'bundle-mcp')
    translation.leaveOut([item], 'Flyball does not recognize this tool group: list its tools by name');
  else return [toGlob(name)];
  return [];
}
