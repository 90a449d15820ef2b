// The names of models in Bedrock's paths: ids, inference profiles and ARNs.

const MODEL_ID = /^[\w.:/-]{1,256}$/;
/** An ARN that is only a longer way to write the id of a model or of one of Amazon's inference profiles. */
const PUBLIC_ARN = /^arn:[^:]*:bedrock:[^:]*:[^:]*:(?:foundation-model|inference-profile)\//;

/**
 * The name by which limits and prices know the model in this part of a path. Any other ARN stays whole. Undefined if no
 * model has such a name.
 */
export function modelOf(written: string): string | undefined {
  const id = written.replaceAll(/%3a/gi, ':').replaceAll(/%2f/gi, '/');
  return MODEL_ID.test(id) ? id.replace(PUBLIC_ARN, '') : undefined;
}

/** The maker in an id such as `us.anthropic.claude-opus-5`. Undefined for an ARN or a name that the user chose. */
export function makerOf(model: string): string | undefined {
  return /^(?:[a-z-]+\.(?=[a-z][a-z0-9]*\.[a-z]))?([a-z][a-z0-9-]*)\.[a-z]/.exec(model)?.[1];
}
