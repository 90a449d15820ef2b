// Flyball reads no database protocol. The sidecar and the operator both say so.

/** The section of the manual that says how to limit a database instead. */
export const DATABASES_PAGE = 'docs/guides/mcp-and-http-tools.md#databases';
