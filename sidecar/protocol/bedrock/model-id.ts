// The names of models in Bedrock's paths: ids, inference profiles and ARNs.

const MODEL_ID = /^[\w.:/-]{1,256}$/;
/** Matches a public ARN, which is just another spelling of a model id or an Amazon-defined inference profile id. */
const PUBLIC_ARN = /^arn:[^:]*:bedrock:[^:]*:[^:]*:(?:foundation-model|inference-profile)\//;

/**
 * Converts a path segment to the model name used for limits and prices. Non-public ARNs are kept in full. Returns
 * undefined if the name is invalid.
 */
export function modelOf(written: string): string | undefined {
  const id = written.replaceAll(/%3a/gi, ':').replaceAll(/%2f/gi, '/');
  return MODEL_ID.test(id) ? id.replace(PUBLIC_ARN, '') : undefined;
}

/**
 * Extracts the vendor from an id such as `us.anthropic.claude-opus-5`. Returns undefined for an ARN or a user-defined
 * name.
 */
export function makerOf(model: string): string | undefined {
  return /^(?:[a-z-]+\.(?=[a-z][a-z0-9]*\.[a-z]))?([a-z][a-z0-9-]*)\.[a-z]/.exec(model)?.[1];
}
