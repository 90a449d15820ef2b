// The names under which the price table lists a model of Amazon Bedrock.

/** The prefix of an inference profile, and the maker and model after it. An answer may name the profile by its ARN. */
const ID =
  /^(?:arn:[^/]*\/)?(?:(global|us|us-gov|eu|apac|jp|au|ca|in)\.)?([a-z][a-z0-9]*\.[a-z][\w.-]*?)(?:-\d{8})?(?:-v\d+(?::\d+)?|-\d+:\d+)?(?::\d+k)?$/;

/**
 * The id without date, revision and geography, the best name first: `eu.anthropic.claude-haiku-4-5-20251001-v1:0` ->
 * `anthropic.claude-haiku-4-5`. Only the global profile has a price of its own. Empty for a name of another form.
 */
export function bedrockNames(model: string): readonly string[] {
  const [, profile, name] = ID.exec(model) ?? [];
  if (name === undefined) return [];
  return profile === 'global' ? [`global.${name}`, name] : [name];
}
