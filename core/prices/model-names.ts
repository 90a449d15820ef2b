// Derives the alternative names under which a price table may list a model.

/** Matches a suffix that changes neither the model nor its price: a date, a release number, or `latest`. */
const DATED = /[-@](?:latest|\d{4}-\d{2}-\d{2}|\d{2}-\d{4}|\d{2}-\d{2}|\d{8}|\d{4}|\d{3})$/;

/**
 * Matches an Amazon Bedrock model id: the inference profile prefix, followed by the vendor and model. A response may
 * identify the profile by its ARN.
 */
const BEDROCK_ID =
  /^(?:arn:[^/]*\/)?(?:(global|us|us-gov|eu|apac|jp|au|ca|in)\.)?([a-z][a-z0-9]*\.[a-z][\w.-]*?)(?:-\d{8})?(?:-v\d+(?::\d+)?|-\d+:\d+)?(?::\d+k)?$/;

/**
 * The model to which Codex switches when a ChatGPT plan is used up. It has an allowance of its own. No price list has it,
 * but ChatGPT's usage endpoint names the model that serves it.
 */
export const CODEX_RESERVE = { name: 'gpt-reserve', servedBy: 'gpt-5.6-luna' } as const;

/** Strips the date suffix: `gpt-4o-2024-11-20` -> `gpt-4o`. */
export function undated(model: string): string {
  return model.replace(DATED, '');
}

/**
 * Lookup names for an Amazon Bedrock id, best first, with date, revision and geography stripped:
 * `eu.anthropic.claude-haiku-4-5-20251001-v1:0` -> `anthropic.claude-haiku-4-5`. Only the global profile has its own
 * entry. Empty if the name is not a Bedrock id.
 */
export function bedrockNames(model: string): readonly string[] {
  const [, profile, name] = BEDROCK_ID.exec(model) ?? [];
  if (name === undefined) return [];
  return profile === 'global' ? [`global.${name}`, name] : [name];
}

/** The geographic prefix of an Amazon Bedrock model id, such as `eu`. */
export function bedrockProfile(model: string): string | undefined {
  return BEDROCK_ID.exec(model)?.[1];
}

/**
 * Returns the requested model that corresponds to the response's `served` name, or undefined if none does. Responses
 * add dates, and drop the vendor, the region or a variant such as `:nitro`.
 */
export function findRequested(served: string, requested: readonly string[]): string | undefined {
  if (requested.includes(served)) return served;
  const base = baseName(served);
  return requested.find((name) => baseName(name) === base);
}

function baseName(model: string): string {
  const withoutMaker =
    bedrockNames(model)
      .at(-1)
      ?.replace(/^\w+\./, '') ?? model.replace(/^.*\//, '');
  return undated(withoutMaker.replace(/:[a-z]+$/, ''))
    .toLowerCase()
    .replaceAll('.', '-');
}

/**
 * Whether OpenRouter serves this name for free, or not at all. Its routers and presets are excluded, because they may
 * choose a paid model whatever their suffix is.
 */
export function isFreeVariant(model: string, seller: string | undefined): boolean {
  return seller === 'openrouter' && /^(?!openrouter\/)[\w.-]+\/[\w.-]+:free$/i.test(model);
}

/** Matches the open-weight families that have a list price by name alone, except names that only their makers' APIs use. */
const OPEN_WEIGHTS =
  /(?:^|\/)(?:gpt-oss|deepseek-(?!chat|reasoner)|kimi-|whisper-large|(?:mi|code|dev|magi|mini)stral(?!.*-latest))[^/]*$/i;

/** Whether anyone can host this model, so that its name does not say who bills a call to it. */
export function isOpenWeight(model: string): boolean {
  return OPEN_WEIGHTS.test(model);
}
