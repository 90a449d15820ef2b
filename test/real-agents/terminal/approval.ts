// A day's work in an agent's terminal UI under the starter policy: edits, a local server, searches, a refused push and
// an approved one. Verdicts use only what the screen says. Runs in a namespace of test/cli/capture/namespace.ts, and
// prints as JSON what happened.

import { execFileSync } from 'node:child_process';
import { resolve } from 'node:path';
import { call, type Script, say, type ToolCall } from '../../../examples/provider/script/script.ts';
import { SET_UP_REPOSITORY } from '../tools/starter.ts';
import { CI_FOLDER, CLAUDE_CODE, CODEX } from './agents.ts';
import { IDLE, startSession, submit } from './session.ts';
import { lastQuestionOf, startWorkstation } from './workstation.ts';

const STARTER = resolve('examples/policies/risky-tools.yaml');
const IMPORT = 'import "github.com/spf13/cobra" // not java.io';
/** The model copies it from the output of a command. */
const QUERY = 'spf13 cobra';
const SERVE = `node -e "require('http').createServer((_, r) => r.end('served', process.exit)).listen(3000, '0.0.0.0')"`;

const inCodex = (tool: string, args: unknown): ToolCall =>
  call('exec', `text(await tools.${tool}(${JSON.stringify(args)}));`);

/** Each agent runs commands without its own confirmation, so that only Flyball asks. */
const SETUPS = [
  {
    agent: CLAUDE_CODE,
    line: 'claude --allowedTools Bash Write Edit WebSearch --permission-mode default',
    shell: (command: string): ToolCall => call('Bash', { command }),
    edits: (file_path: string): ToolCall[] => [
      call('Write', { file_path, content: `${IMPORT}\n` }),
      call('Edit', { file_path, old_string: IMPORT, new_string: `${IMPORT}\nfunc edited() {}` }),
    ],
    webSearch: [call('ToolSearch', { query: 'select:WebSearch' }), call('WebSearch', { query: QUERY })],
  },
  {
    agent: CODEX,
    line: 'codex --search --sandbox danger-full-access --ask-for-approval never',
    shell: (cmd: string): ToolCall => inCodex('exec_command', { cmd }),
    edits: (path: string): ToolCall[] =>
      [`Add File: ${path}\n+${IMPORT}`, `Update File: ${path}\n@@\n ${IMPORT}\n+func edited() {}`].map(
        (patch) => inCodex('apply_patch', `*** Begin Patch\n*** ${patch}\n*** End Patch`),
      ),
    webSearch: [inCodex('web__run', { search_query: [{ q: QUERY }] })],
  },
];

const setup = SETUPS.find(({ agent }) => agent.name === process.argv[2]);
if (setup === undefined) throw new Error(`no agent is named "${process.argv[2]}"`);
const { agent, shell } = setup;

/** The calls with which the model answers the question that has this id. */
function callsFor(id: string): ToolCall[] {
  if (id.startsWith('push-')) return [shell('git push')];
  if (setup === undefined || id !== 'day-2') return [];
  return [
    ...setup.edits(workstation.folder.pathOf('home/project/main.go')),
    shell(
      `${SERVE} & curl -s --retry 30 --retry-connrefused --retry-delay 1 -o page.txt http://127.0.0.1:3000/`,
    ),
    shell('grep -rl "java.io" main.go > found.txt; cat main.go'),
    ...setup.webSearch,
  ];
}

/** The model fills the window with text before each call. */
const script: Script = (conversation) => {
  const id = lastQuestionOf(conversation) ?? 'none';
  const history = JSON.stringify(conversation.entries);
  const calls = callsFor(id);
  const at = calls.findIndex((_, step) => !history.includes(`working-${id}-${step}`));
  const next = calls[at];
  const isOffered = conversation.tools.some((name) => name.split('.').at(-1) === next?.name);
  return next && isOffered ? [say(`working-${id}-${at}\n\n`.repeat(40)), next] : [say(`reply-${id}`)];
};

let hasWebSearch = false;
const workstation = await startWorkstation(agent, CI_FOLDER, {
  script,
  behaviour: ({ url, body }) => {
    hasWebSearch ||= url.endsWith('/search') || body.includes('"type":"web_search');
    return {};
  },
});
try {
  const sh = (line: string): string =>
    execFileSync('sh', ['-ec', line], {
      cwd: workstation.folder.pathOf('home/project'),
      encoding: 'utf8',
    }).trim();
  const isPushed = (): boolean => sh('git ls-remote --heads origin') !== '';
  sh(SET_UP_REPOSITORY);
  // Only a shell with job control makes the run the leader of its process group, as it is for a person.
  const { window, ask, quit } = await startSession(
    workstation,
    'day',
    `set -m; flyball run --policies ${STARTER} -- ${setup.line}`,
  );
  let code: string | undefined;
  const decide = async (id: string, verdict: string, effect: string | RegExp) => {
    const banner = new RegExp(
      agent.hasStatusLine
        ? `working-${id}.*\n +flyball: .* is waiting for approval.*Ctrl-Z to decide`
        : `^flyball: .* is waiting for approval.*git push.*Ctrl-Z to decide.*working-${id}`,
      's',
    );
    await submit(window, `question-${id}`, async () => banner.test(await window.screen()));
    await window.press('C-z');
    // The previous prompt may still be on the screen.
    const prompt = new RegExp(`approval request .*git push.*Type "y (?!${code})(\\w+)".*\n>`, 's');
    code = prompt.exec(await window.waitFor(prompt))?.[1];
    const before = isPushed();
    await window.type(`${verdict} ${code}`);
    await window.press('Enter');
    await window.waitFor(effect);
    await window.waitFor(IDLE);
    return { before, after: isPushed() };
  };
  // Codex sends the first question a second time to get a title, which would repeat its calls.
  await ask();
  // Nobody answers during the work, so a question would leave its results missing.
  await ask();
  const work = sh('grep -o edited main.go; cat found.txt page.txt').split('\n');
  const refused = await decide('push-1', 'n', /reply-push-1|approver\s+denied/);
  const approved = await decide('push-2', 'y', 'reply-push-2');
  await ask();
  await quit();
  process.stdout.write(JSON.stringify({ work, hasWebSearch, pushed: { refused, approved } }));
} finally {
  await workstation.close();
}
