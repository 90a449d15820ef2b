// The names of models in Bedrock's paths: ids, inference profiles and ARNs.

const MODEL_ID = /^[\w.:/-]{1,256}$/;
/** Matches an ARN that is equivalent to a model id or an Amazon inference profile id. */
const PUBLIC_ARN = /^arn:[^:]*:bedrock:[^:]*:[^:]*:(?:foundation-model|inference-profile)\//;

/**
 * Returns the model name that limits and prices use for this path segment. Non-public ARNs are kept in full. Undefined
 * if the name is invalid.
 */
export function modelOf(written: string): string | undefined {
  const id = written.replaceAll(/%3a/gi, ':').replaceAll(/%2f/gi, '/');
  return MODEL_ID.test(id) ? id.replace(PUBLIC_ARN, '') : undefined;
}

/** The vendor in an id such as `us.anthropic.claude-opus-5`. Undefined for an ARN or a name that the user chose. */
export function makerOf(model: string): string | undefined {
  return /^(?:[a-z-]+\.(?=[a-z][a-z0-9]*\.[a-z]))?([a-z][a-z0-9-]*)\.[a-z]/.exec(model)?.[1];
}
