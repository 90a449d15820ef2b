import { describe, expect, it } from 'vitest';
import { describeServers, findServerProblem } from '../../../cli/run/clients/background-servers.ts';
import { folderOf } from '../../temporary-folder.ts';

const problemOf = (line: string, env: NodeJS.ProcessEnv = {}) => findServerProblem(line.split(' '), env);

describe('a command whose model calls a server outside the run would make', () => {
  it.each([
    ['codex --remote unix://', 'its app server'],
    ['codex resume --last --remote=ws://127.0.0.1:9', 'its app server'],
    ['npm exec @openai/codex@latest -- queue --message hi', 'its app server'],
    ['timeout 60 /opt/bin/codex --cloud', 'a cloud session'],
    ['claude --cloud task', 'a cloud session'],
    ['claude --worktree --tmux', 'a session in tmux'],
    ['copilot --connect', 'a cloud session'],
    ['opencode attach http://127.0.0.1:4096', 'its server'],
    ['npx opencode-ai run --attach http://127.0.0.1:4096 hi', 'its server'],
    ['openclaw', 'its gateway'],
    ['openclaw --profile work tui', 'its gateway'],
    ['openclaw agent --message hi', 'its gateway'],
    ['openclaw gateway restart', 'a system service'],
    ['hermes gateway start', 'a system service'],
  ])('is reported: %s', (line, server) => {
    expect(problemOf(line)).toContain(`its model calls are made by ${server}: `);
  });

  it.each([
    'codex exec hi',
    'codex app-server --listen unix://',
    'codex --remote-auth-token-env TOKEN',
    'claude --remote-control',
    'copilot --remote',
    'opencode serve',
    'opencode run attach the file',
    'opencode attach --help',
    'openclaw chat',
    'openclaw --version',
    'openclaw tui --local',
    'openclaw agent --local --message hi',
    'openclaw agent exec hi',
    'openclaw agents list',
    'openclaw gateway run',
    'git fetch --remote origin',
  ])('is not confused with %s', (line) => {
    expect(problemOf(line)).toBeUndefined();
  });

  it('is not confused with a prompt that mentions such an option', () => {
    expect(findServerProblem(['codex', 'explain git archive --remote to me'], {})).toBeUndefined();
  });
});

describe('a setting that takes precedence over the switch', () => {
  const homeWith = (value: unknown) => ({
    HOME: folderOf({
      '.claude/settings.json': JSON.stringify({ env: { CLAUDE_CODE_DISABLE_AGENT_VIEW: value } }),
    }).path,
  });

  it.each(['0', '', false])("is reported in the agent's settings: %j", (value) => {
    expect(problemOf('claude', homeWith(value))).toContain(
      'settings.json sets CLAUDE_CODE_DISABLE_AGENT_VIEW',
    );
  });

  it.each(['1', 1, 'true'])('is accepted if it turns the server off too: %j', (value) => {
    expect(problemOf('claude', homeWith(value))).toBeUndefined();
  });

  it('is reported on the command line', () => {
    expect(problemOf('env CLINE_SESSION_BACKEND_MODE=hub cline')).toContain(
      'the command sets CLINE_SESSION_BACKEND_MODE',
    );
  });
});

describe('the remarks at the start', () => {
  it.each([
    ['claude', 1, 0],
    ['npx @openai/codex resume', 1, 0],
    ['cline', 1, 0],
    ['codex --remote unix://', 0, 1],
    ['gemini', 0, 0],
    ['python agent.py', 0, 0],
  ])('for %s are %i note and %i warning', (line, notes, warnings) => {
    const remarks = describeServers(line.split(' '), {});
    expect([remarks.notes.length, remarks.warnings.length]).toEqual([notes, warnings]);
  });
});
