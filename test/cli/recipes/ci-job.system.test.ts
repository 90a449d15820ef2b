// Runs the steps of the CI recipe with the variables of GitHub's runner, and checks its workflow with actionlint.

import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { readCommands, scriptOf } from '../../../e2e/manual.ts';
import { CHECKOUT, MOCK_URL, runOnLaptop } from './laptop.ts';

const [WORKFLOW = ''] = readCommands('docs/guides/ci.md', 'yaml').get('a-ci-job') ?? [];
const [, install, agent] = parse(WORKFLOW).jobs.agent.steps;

it('the CI job, the quick start and the README use the same install command', () => {
  const [command] = install.run.split(/ &&\necho /);
  expect(command).toContain('npm install');
  expect(scriptOf('docs/start/quick-start.md#install')).toContain(`${command}\n`);
  expect(scriptOf('README.md#install')).toContain(`${command}\n`);
});

it('the job writes its spending to the summary, and fails if its agent was not governed', async () => {
  const { stdout } = await runOnLaptop(
    [
      `${CHECKOUT}/.cache/actionlint/actionlint workflow.yml`,
      `start_mock; wait_for ${MOCK_URL}`,
      `export OPENAI_BASE_URL=${MOCK_URL} OPENAI_API_KEY=secret GITHUB_STEP_SUMMARY=~/summary.md`,
      `(${agent.run})`,
      `echo pass > agent.py; (${agent.run}) || echo "exit $?"`,
      'cat summary.md',
    ],
    { files: { 'workflow.yml': WORKFLOW } },
  );
  expect(stdout).toMatch(
    /^agent 200\nexit 1\n\n### Flyball: \\\$0\.04 in 1 call, 0 denied\n\n\| agent .*\| `gpt-5` \| 1 \|.*--require-governed: no call was governed\n$/s,
  );
});
