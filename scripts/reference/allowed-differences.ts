// The allowed differences between running a program directly and under `flyball run`. The differential test of `make
// clients` fails on any other difference, and test/real-agents/README.md lists these.

/** An allowed difference. `pattern` matches its description: see test/real-agents/differential/differences.ts. */
export type AllowedDifference = { readonly name: string; readonly pattern: RegExp; readonly reason: string };

/** Matches the start of a recorded observation about a model call. */
export const MODEL_CALL =
  /^POST \S*(?:\/(?:messages|responses|completions|embeddings|chat|converse|invoke)|:\w+Content)\b\S*|^WebSocket/;

export const ALLOWED_DIFFERENCES: readonly AllowedDifference[] = [
  {
    name: 'framing',
    pattern:
      /^\S+ \S+ header (?:connection|keep-alive|transfer-encoding|content-length|te|sec-websocket-(?:key|extensions)):/,
    reason:
      'The sidecar has its own connection to the host, usually over HTTP/1.1, so the headers of one hop differ.',
  },
  {
    name: 'compression',
    pattern: new RegExp(`(?:${MODEL_CALL.source}) header accept-encoding:`),
    reason:
      'Under a tool rule, or to read the usage of a stream, the sidecar asks for an uncompressed response.',
  },
  {
    name: 'preconnect',
    pattern: /^HEAD api\.anthropic\.com\/api\/hello[: ]/,
    reason: 'Behind any proxy, Claude Code does not open its connection early.',
  },
  {
    name: 'no background sessions',
    pattern:
      /: -- claude: Catch-all for any task|^file \.claude\/projects\/\S+(?:Types\[\]: -claude$|\.(?:input_tokens|inputTokens|costUSD|totalCostUSD):)/,
    reason:
      "With its [background sessions](../../docs/explanation/capture.md#background-servers) off, Claude Code's prompt omits their default subagent.",
  },
  {
    name: 'no hub',
    pattern:
      /^file \.cline\/data\/logs\/cline\.log\.(?:(?:level|time|pid|hostname|name|component): -|msg: -Falling back to local|reason: -compatible_hub)|^file: -\.cline\/data\/(?:locks\/hub\/|logs\/hub-daemon)|^file \.cline\/data\/locks\/hub\/\S+: -/,
    reason:
      'With its [hub](../../docs/explanation/capture.md#background-servers) off, Cline neither starts one nor logs that it found none.',
  },
  {
    name: 'logged proxy',
    pattern: /^file \.copilot\/logs\/\S+: .* Proxy configuration:/,
    reason: 'Copilot CLI writes the proxy variables to its log.',
  },
  {
    name: 'cache key',
    pattern: / body\.prompt_cache_key: -agents-sdk:/,
    reason:
      "With any base URL, OpenAI's Agents SDK for Python sends no `prompt_cache_key`. `--base-urls keep` avoids that.",
  },
  {
    name: 'policy warning',
    pattern: /^stderr: \+.*"process":"sidecar".*"msg":"rules on actions recognize none of the tools/,
    reason:
      "The test's policy restricts sending mail. Flyball warns that this rule covers none of the program's tools.",
  },
  {
    name: 'repeated metadata',
    pattern:
      /^file \.claude\/projects\/\S+\.jsonl\.(?:type: [+-](?:api-request-route|last-prompt)|(?:sessionId|leafUuid): [+-]UUID|provider: [+-]anthropic|credential: [+-]key|lastPrompt: [+-]hello)$/,
    reason: "Claude Code sometimes writes a session's metadata to its transcript once more.",
  },
  {
    name: 'slow response',
    pattern: /^stderr: [+-]\[provider-transport-fetch\] \[model-fetch\] response .* status=200 /,
    reason:
      'OpenClaw logs each slow response. On a busy machine, the first call through a new sidecar can be one.',
  },
  {
    name: 'Java notice',
    pattern: /^stderr: \+NOTE: Picked up JDK_JAVA_OPTIONS:/,
    reason: 'Java prints the options that it takes from the environment.',
  },
];
