// Where an upstream speaks MCP. A caller cannot say so: it would dress the call of a plain tool as free discovery (ADR 25).

/** Remembered for one upstream; of more the oldest is forgotten. */
const MAX_CONFIRMED = 64;

const USUAL_PATH = /^(?:\/api)?(?:\/v\d+)?\/mcp\/?$/;
const WORD = /(?<![a-z])mcp(?![a-z])/i;

/** Whether MCP is spoken at this path by convention. */
export function isUsualMcpPath(path: string): boolean {
  return USUAL_PATH.test(path);
}

/** Paths are those below the upstream's URL. A query is '' or begins with `?`; some servers route by it. */
export class McpEndpoints {
  readonly #isNamed: boolean;
  readonly #confirmed = new Set<string>();

  /** `description`: the name and the URL that the operator gave. */
  constructor(description: string) {
    this.#isNamed = WORD.test(description);
  }

  /** Whether MCP is spoken here: the operator says so, or the server has answered in it. */
  has(path: string, query: string): boolean {
    return (this.#isNamed && (path === '/' || isUsualMcpPath(path))) || this.#confirmed.has(path + query);
  }

  /** Whether the path could be another spelling of an endpoint. */
  mayHave(path: string): boolean {
    return this.#isNamed || this.#confirmed.size > 0 || WORD.test(path);
  }

  /** The server has sent an MCP result from here. */
  confirm(path: string, query: string): void {
    this.#confirmed.add(path + query);
    const [oldest = ''] = this.#confirmed;
    if (this.#confirmed.size > MAX_CONFIRMED) this.#confirmed.delete(oldest);
  }
}
