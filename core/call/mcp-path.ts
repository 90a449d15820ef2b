// Where MCP servers usually listen.

/** Matches the conventional paths of MCP endpoints. */
export const USUAL_MCP_PATH = /^(?:\/api)?(?:\/v\d+)?\/mcp\/?$/;
