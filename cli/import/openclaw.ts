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

/** The tools that each name expands to. A renamed tool has both names, because older gateways use the old one. */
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

/** Reasons for skipping a setting that limits model or tool calls. The first pattern that matches its keys applies. */
const REASONS: readonly (readonly [RegExp, string])[] = [
  [/\$include$/, 'other files are not read: import each of them too, with the sections around it'],
  [
    /(?:^|\.)tools\.(?:allow|alsoAllow|profile)$/,
    'Flyball does not know all tools of OpenClaw: list them in allowedTools',
  ],
  [/^tools\.codeMode$/, 'in code mode Flyball sees only the tools exec and wait, and not what they call'],
  [
    /(?:^|\.)(?:toolsBySender|tools\.(?:deny|byProvider|sandbox|subagents))$/,
    'it is for some callers only, which Flyball cannot tell apart',
  ],
  [/(?:^|\.)tools\.(?:exec|elevated|fs)$/, 'write restrictedActions, restrictedCalls or requireApproval'],
  [/\.loopDetection$/, 'Flyball detects loops in its own way: write anomaly'],
  [/\.max(?:SpawnDepth|Children\w+|TotalPerGroup)$/, "Flyball cannot tell OpenClaw's subagents apart"],
  [/\.(?:maxConcurrent\w*|concurrency)$/, 'Flyball cannot tell these calls from the others'],
  [/^models\..*\.cost$/, 'write prices in a table of your own (docs/reference/files.md#price-table)'],
  [/(?:budget|rate_?limits?|per_?(?:minute|hour|day))$/i, 'it has no counterpart in this place'],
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
 * A run makes one model call at a time. Each kind of run has its own concurrency limit, and Flyball sees only their
 * sum.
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
      'Flyball limits all runs together, which needs a number for agents.defaults.maxConcurrent and for each other kind',
    );
    return;
  }
  const all = subagents.isSet ? slots : [...slots, DEFAULT_SUBAGENTS];
  const max = all.reduce((sum, each) => sum + each);
  const comments = [
    `Flyball cannot tell the calls of agents and subagents apart, so they share ${all.join(' + ')} slots.`,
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
    translation.leaveOut([denied], 'its agent needs an id of letters, digits and dashes');
    return;
  }
  for (const item of denied.items) {
    translation.use(agent.field('id'));
    translation.note(
      "A gateway is one agent here. The rules for one of its agents apply only if that agent's base URL has /@ID: see --agents of flyball run.",
    );
    translation.restrict(toolsOf(item, translation), `call.agent == "${id}"`, item);
  }
}

/** Returns the globs for an item of a `deny` list, or an empty list if the item is skipped. */
function toolsOf(item: SourceValue, translation: Translation): readonly string[] {
  const name = item.text?.trim().toLowerCase() ?? '';
  const tools = TOOLS.get(name);
  if (tools !== undefined) return tools;
  if (name === '') translation.leaveOut([item], 'it is not the name of a tool');
  else if (ENVIRONMENT.test(name))
    translation.leaveOut([item], 'it comes from the environment: write the name in its place');
  else if (name.startsWith('group:') || name === 'bundle-mcp')
    translation.leaveOut([item], 'Flyball does not know the tools of this group: list them by name');
  else return [toGlob(name)];
  return [];
}
