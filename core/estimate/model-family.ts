// Groups models that share a tokenizer, by stripping vendor, size, date and variant from their names.

/**
 * Words that name a model variant rather than a different tokenizer. They are stripped, along with everything after
 * them.
 */
const VARIANT_WORDS = new Set([
  'base',
  'chat',
  'codex',
  'exp',
  'experimental',
  'fast',
  'flash',
  'instruct',
  'it',
  'latest',
  'lite',
  'mini',
  'nano',
  'preview',
  'pro',
  'thinking',
  'turbo',
]);

/** A date (`2024`, `20241022`, `0613`, `11`), a size (`70b`, `1.5m`) or a revision (`v2`, `v3p1`). */
const DATE_SIZE_OR_REVISION = /^(?:\d{4,}|\d{2}|\d+(?:\.\d+)?[bkm]|v\d[\dp.]*)$/;

/** The prefix of models on a cloud platform: `us.anthropic.claude-…`, `meta.llama3-…`. */
const PLATFORM_PREFIX =
  /^(?:[a-z-]{2,8}\.)?(?:ai21|amazon|anthropic|cohere|deepseek|meta|mistral|openai|qwen)\./;

const CLAUDE_TIER = /opus|sonnet|haiku|instant/;

const UNKNOWN_FAMILY = 'unknown';

const MAX_WORDS = 3;
const MAX_LENGTH = 40;

/**
 * Returns the family for a model name: `gpt-4o-mini-2024-07-18` -> `gpt-4o`,
 * `us.anthropic.claude-3-5-sonnet-20241022-v2:0` -> `claude-sonnet`, `openai/gpt-5-nano` -> `gpt-5`. The function is
 * pure and accepts any input. An unrecognized name becomes a family of its own, truncated to 40 characters. An empty
 * name becomes `unknown`. Model names are client-supplied, so bound the number of families that you keep.
 */
export function modelFamily(model: string): string {
  const name = bareName(model);
  if (name.startsWith('claude')) {
    const tier = CLAUDE_TIER.exec(name);
    return tier === null ? 'claude' : `claude-${tier[0]}`;
  }
  const [first = '', ...rest] = name.split(/[-_]/, MAX_WORDS);
  const end = rest.findIndex((word) => VARIANT_WORDS.has(word) || DATE_SIZE_OR_REVISION.test(word));
  const words = end === -1 ? rest : rest.slice(0, end);
  const family = [first, ...words].join('-').slice(0, MAX_LENGTH);
  return family === '' ? UNKNOWN_FAMILY : family;
}

/**
 * Release suffixes that providers append to a model name: a date, a release number, `latest`, or Bedrock's date and
 * revision.
 */
const RELEASE = /-(?:latest|\d{4}-\d{2}-\d{2}|\d{2}-\d{4}|\d{2}-\d{2}|\d{8}(?:-v\d+)?|\d{3,4})$/;

const MAX_NAME_LENGTH = 64;

/**
 * A model name without platform, owner and date, for metrics: `gpt-5-mini-2025-08-07` -> `gpt-5-mini`. Unlike the
 * family, it distinguishes models with different prices. At most 64 characters; `unknown` for an empty name.
 */
export function modelName(model: string): string {
  return bareName(model).replace(RELEASE, '').slice(0, MAX_NAME_LENGTH) || UNKNOWN_FAMILY;
}

/** Lowercases the name, and strips the path, platform, fine-tuning owner, tag and version. */
function bareName(model: string): string {
  const path = model.trim().toLowerCase();
  const name = path.slice(path.lastIndexOf('/') + 1).replace(/^ft:/, '');
  const tagAt = name.search(/[:@]/);
  return (tagAt === -1 ? name : name.slice(0, tagAt)).replace(PLATFORM_PREFIX, '');
}
