// The first call of a real agent passes the policy of each importer.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { CI_FOLDER, CLAUDE_CODE, CODEX } from '../terminal/agents.ts';

const NAMESPACE = join(import.meta.dirname, '../../cli/capture/namespace.ts');
const TRIAL = join(import.meta.dirname, 'main.ts');

it.each([
  ['OpenClaw', CODEX, 'rate_limits: {sessions: {default: {max_tokens_per_minute: 8000}}}'],
  [
    'LiteLLM',
    CLAUDE_CODE,
    '{model_list: [{model_name: "claude-*", rpm: 500, tpm: 30000}], litellm_settings: {max_budget: 5, budget_duration: 10d}}',
  ],
])("an agent's first call passes limits imported from %s", async (_, { name, program }, config) => {
  const inside = [process.execPath, TRIAL, name, join(CI_FOLDER, program), config];
  const { stdout } = await promisify(execFile)(process.execPath, [NAMESPACE, ...inside]);
  const { err, ...outcome } = JSON.parse(stdout);
  expect(outcome, err).toMatchObject({ exitCode: 0, usage: [{ refused: 0 }] });
});
