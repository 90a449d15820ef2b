// The names by which stops and policies match the agent of a pod.

/** `alias` is the name of this particular run, if it differs from the agent name. Stops and policies match both. */
export type AgentNames = { readonly agent: string; readonly alias?: string | undefined };
