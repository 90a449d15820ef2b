// Data only. The lists change whenever an agent's newest release contacts a new host. They only shorten the text summary
// of a run, and `make clients TABLE=terminal` checks them.

/** The hosts that each agent contacts for its own updates, plugins and telemetry, by the agent's command. */
export const OWN_HOSTS = {
  openclaw: ['api.github.com'],
  codex: ['ab.chatgpt.com', 'api.github.com', 'github.com', 'raw.githubusercontent.com'],
  gemini: ['play.googleapis.com', 'registry.npmjs.org'],
  claude: ['downloads.claude.ai', 'github.com', 'raw.githubusercontent.com', 'registry.npmjs.org'],
  cline: ['data.cline.bot', 'models.dev'],
  copilot: ['api.github.com'],
  hermes: [
    'github.com',
    'hermes-agent.nousresearch.com',
    'models.dev',
    'pypi.org',
    'raw.githubusercontent.com',
  ],
  pi: ['api.github.com', 'pi.dev'],
  opencode: ['models.opencode.ai', 'registry.npmjs.org'],
  qwen: ['gb4w8c3ygj-default-sea.rum.aliyuncs.com', 'models.dev'],
  aider: ['pypi.org', 'raw.githubusercontent.com'],
} as const;
