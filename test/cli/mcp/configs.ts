// Configurations in each client's format. Each has the stdio servers `files` and `bare`.

export const CONFIGS = {
  'claude.json': JSON.stringify(
    {
      mcpServers: { files: { command: 'npx', args: ['-y', '--', 'files'], env: { command: 'secret' } } },
      projects: {
        '/home/a.b': {
          mcpServers: { bare: { command: 'bare', args: [] }, web: { url: 'https://example.com' } },
        },
      },
      statusLine: { command: 'date' },
    },
    null,
    2,
  ),
  'vscode.json': `\ufeff// Mine\r
{ "big": 18446744073709551615, "servers": {\r
\t"files": { "args": [ /* first */ "a//b", ], "command": "n\\u0070x", },\r
\t"bare": { "command": "/opt/My Tools/bare" // no args\r
}}}`,
  'settings.json': '{"mcp":{"servers":{"files":{"command":"npx","args":["a"]},"bare":{"command":"bare"}}}}',
  'codex.toml': `notes = """
[mcp_servers.quoted]
command = "no"
"""
since = 2026-01-01 10:00:00Z
[mcp_servers."files"] # mine
command = 'npx'
args = [
  "-y", # yes
  'a\\b',
]
[mcp_servers.files.env]
command = "secret"
[[hooks]]
command = "date"
[mcp_servers.bare]
command = "bare" # no args`,
  'inline.toml': '[mcp_servers]\r\nfiles = { command = "npx" }\r\nbare.command = "bare"\r\n',
} as const;
