// Tracks the paths at which an upstream speaks MCP. A client cannot declare them, because it could disguise a plain
// tool call as free discovery (ADR 25).

/** The most confirmed endpoints for one upstream. The oldest is evicted. */
const MAX_CONFIRMED = 64;

const USUAL_PATH = /^(?:\/api)?(?:\/v\d+)?\/mcp\/?$/;
const WORD = /(?<![a-z])mcp(?![a-z])/i;

/** Whether MCP is spoken at this path by convention. */
export function isUsualMcpPath(path: string): boolean {
  return USUAL_PATH.test(path);
}

/** Paths are relative to the upstream's URL. A query is '' or starts with `?`; some servers route by it. */
export class McpEndpoints {
  readonly #isNamed: boolean;
  readonly #confirmed = new Set<string>();

  /** `description` is the upstream's configured name and URL. */
  constructor(description: string) {
    this.#isNamed = WORD.test(description);
  }

  /** Whether this is an MCP endpoint: the configured name or URL contains "mcp", or the server has responded in MCP. */
  has(path: string, query: string): boolean {
    return (this.#isNamed && (path === '/' || isUsualMcpPath(path))) || this.#confirmed.has(path + query);
  }

  /** Whether the path could be another spelling of an endpoint. */
  mayHave(path: string): boolean {
    return this.#isNamed || this.#confirmed.size > 0 || WORD.test(path);
  }

  /** Records that the server has sent an MCP result from this path. */
  confirm(path: string, query: string): void {
    this.#confirmed.add(path + query);
    const [oldest = ''] = this.#confirmed;
    if (this.#confirmed.size > MAX_CONFIRMED) this.#confirmed.delete(oldest);
  }
}
