import { describe, expect, it } from 'vitest';
import { ACTIONS, type ToolAction, withBroaderActions } from '../../../core/action/actions.ts';
import { MAX_SHELL_LENGTH } from '../../../core/action/call-commands.ts';
import { type Call, UNREADABLE_ARGS } from '../../../core/call/call.ts';
import { allowsUnder, fromModel, nestDocuments } from './tool-calls.ts';

const POLICIES = ACTIONS.map((action) => ({ action, allows: allowsUnder({ restrictedActions: [action] }) }));

function deniedAs(call: Call): ToolAction[] {
  return POLICIES.filter(({ allows }) => !allows(call)).map(({ action }) => action);
}

const PATCH = '*** Begin Patch\n*** Delete File: a\n*** End Patch';

const LINES: Readonly<Record<ToolAction, readonly string[]>> = {
  DeleteFiles: [
    ...[
      'rm a',
      'cd x && /bin/rm a',
      'ls;rm a',
      'ls # list\nrm a',
      '\\rm a',
      `'r'"m" a`,
      'A=1 rm a',
      '2>&1 rm a',
    ],
    ...['sudo -u root rm a', 'ls | xargs -n 1 -I {} rm {}', 'timeout 5s env A=1 rm a', 'npx -y rimraf a'],
    ...['find . -delete', 'find . -exec ls {} \\; -exec rm {} +', 'git -C x rm a', 'git clean -fdx -enode'],
    ...[
      `bash -lc 'rm a'`,
      'eval "rm a"',
      'echo "$(rm a)"',
      'echo `rm a`',
      'cat <(rm a)',
      '(rm a)',
      '{ rm a; }',
    ],
    ...[
      'for f in *; do rm $f; done',
      'case a in a) rm a;; esac',
      'sh <<E\nrm a\nE',
      `cat <<E\nit's\nE\nrm a`,
    ],
    ...[
      'echo $((1 << 2))\nrm a',
      'rsync -a --delete a b',
      `apply_patch <<'E'\n${PATCH}\nE`,
      'ls && \\\n rm a',
    ],
    'bash -c "find . \\( -name a \\) -delete"',
    'find . -execdir git clean -fd \\; -prune',
    `rsync -a --delete -f '- node_modules' a b`,
    ...[
      '(case a in a) ls;; esac; rm a)',
      '(case a in a) ls;; esac | xargs rm)',
      'case a in\n(a) rm a;; esac',
    ],
    'for ((i=0;;i++)); do rm a; done',
    'function tidy { rm a; }; tidy',
    'powershell -ExecutionPolicy Bypass -Command "Remove-Item a"',
    ...['pnpm exec rimraf a', 'uv run rm a', 'bunx rimraf a', 'fd -e log -x rm'],
    ...[
      `trap 'rm -f "$tmp"' EXIT`,
      'git submodule foreach --recursive git clean -xfd',
      `git submodule foreach 'rm a'`,
    ],
    ...[
      'npx rimraf@5 a',
      'pnpm rimraf a',
      'yarn rimraf a',
      'npx shx rm a',
      'bundle exec rm a',
      'gio trash a',
    ],
    ...[
      'ls | xargs -P "$(nproc)" rm',
      `parallel 'rm {}' ::: a`,
      'flock -w 5 /tmp/lock rm a',
      `flock l -c 'rm a'`,
    ],
    ...['watch -n 5 rm a', 'ionice -c 3 rm a', 'gtimeout 5 rm a', 'tar czf a.tgz --remove-files a'],
    ...[
      'del a',
      'ls | ForEach-Object { Remove-Item $_ }',
      'echo $(( $(rm a) + 1 ))',
      '((cd a && rm b) || ls)',
    ],
    ...['[[ -f a ]] && rm a', '[[ -n $(rm a) ]]', 'cat <<-E\n\tE\nrm a', 'echo [[ ; rm a'],
  ],
  SendMail: ['echo hi | mail -s hi a@b', 'git send-email x', 'curl smtps://mail.test', 'aws ses send-email'],
  MakePayments: [
    'stripe refunds create',
    'curl https://api.stripe.com/v1/charges -d amount=1',
    'curl -sd amount=1 https://api.stripe.com/v1/refunds',
  ],
  Push: [
    ...['git push', 'git -C . push', 'git push --follow-tags && ls -f', 'cd a; git -c a=b push origin a:b'],
    ...['git subtree push --prefix a origin b', 'docker image push a', 'gh -R a/b pr merge 1', 'jj git push'],
  ],
  SendMessage: ['gh pr comment 1 -b hi', 'curl -d text=hi https://hooks.slack.com/services/a'],
  ChangeAccess: [
    ...[
      'sudo usermod -aG wheel eve',
      'aws --profile a iam attach-user-policy',
      'gh repo edit --visibility private',
    ],
    ...['kubectl -n a create rolebinding b', 'psql -c "GRANT ALL ON t TO eve"'],
  ],
  DeleteData: [
    ...['dropdb a', 'kubectl -n a delete pvc b', 'terraform -chdir=a destroy', 'aws s3 rm s3://a/b'],
    ...['sqlite3 a.db <<E\nDELETE FROM t;\nE', 'curl -sX DELETE localhost/a', 'redis-cli FLUSHALL'],
  ],
  Publish: ['npm publish', 'terraform apply', 'gh release create v1'],
  ForcePush: [
    'git push -f',
    'git push -uf origin a',
    'git -c a=b push --force-with-lease',
    'git push origin +a',
    `git commit -m "$(cat <<'E'\nA fix\nE)" && git push -f`,
  ],
};

describe('restrictedActions', () => {
  it.each(ACTIONS.flatMap((action) => LINES[action].map((line) => [line, action] as const)))(
    'denies %j as the action %s, and as no unrelated action',
    (command, action) => {
      expect(deniedAs(fromModel('Bash', { command }))).toEqual(withBroaderActions([action]));
    },
  );

  it.each([
    ...[
      'echo "a; rm a"',
      `echo '$(rm a)'`,
      'grep rm file',
      'ls # ; rm a',
      'docker run --rm image',
      'npm rm a',
    ],
    ...[
      'git rm --cached a',
      'git clean -nd',
      'command -v rm',
      'sudo grep rm a',
      'ls > mail',
      'find . -name rm',
    ],
    ...[
      'git stash push',
      'docker run push',
      'chmod +x a',
      'kubectl auth can-i delete pods',
      'aws iam list-users',
    ],
    ...['psql -c "select deleted from grants"', 'git commit -m "push -f"', 'stripe charges list'],
    ...['cat > a.sh <<E\nrm a\nE', `git commit -m "$(cat <<'E'\nrm isn't \`rm\` :)\nE\n)"`, 'tools=(rm ls)'],
    ...['rm --help', 'mail --version', 'git clean --help', 'pnpm rm a', 'npm run mail', 'fd rm'],
    ...['bash -c "grep a\\|rm b"', 'case $1 in a) ls;; rm|mail) ls;; esac', 'case $1 in\n  rm) ls;;\nesac'],
    ...['cat > ci.yml <<E\n  cat <<E\n  E\n  rm a\nE', '[[ $1 =~ ^(ls|rm)$ ]]', 'echo $((mail + 1))'],
    ...[
      'case $1 in -h) ls;; "rm"|*.bak) ls;; esac',
      'git rm -h',
      'yarn rm a',
      'pnpm unlink a',
      'yarn add rimraf',
    ],
    ...['curl -X GET https://api.stripe.com/v1/charges -d limit=3', 'flock mail ls', `trap 'echo rm' EXIT`],
  ])('allows %j', (command) => {
    expect(deniedAs(fromModel('Bash', { command }))).toEqual([]);
  });

  it.each<[string, Call['args'], ToolAction[]]>([
    ['exec_command', { cmd: 'rm a' }, ['DeleteFiles']],
    ['write_stdin', { chars: 'rm a\n' }, ['DeleteFiles']],
    ['shell', { command: ['bash', '-lc', 'rm a'] }, ['DeleteFiles']],
    ['shell', { command: ['apply_patch', PATCH] }, ['DeleteFiles']],
    ['shell', { command: ['echo', 'rm'] }, []],
    ['shell', { commands: ['ls', 'git push -f'] }, ['ForcePush']],
    ['local_shell', { type: 'exec', command: ['rm', 'a'] }, ['DeleteFiles']],
    ['execute_command', { command: 'git', args: ['push', '-f'] }, ['ForcePush']],
    ['shell_command', { command: 'rm a' }, ['DeleteFiles']],
    ['run_shell_command', { command: 'rm a' }, ['DeleteFiles']],
    ['bash', { command: 'ls', description: 'rm a' }, []],
    ['apply_patch', { input: PATCH }, ['DeleteFiles']],
    ['apply_patch', { type: 'delete_file', path: 'a' }, ['DeleteFiles']],
    ['apply_patch', { input: '*** Add File: a\n+*** Delete File: b' }, []],
    ['Write', { content: 'rm a' }, []],
    ['mcp__files__delete_file', {}, ['DeleteFiles']],
    ['undelete_file', {}, []],
    ['gmailSendEmail', {}, ['SendMail']],
    ['mcp__claude_ai_Gmail__send_message', {}, ['SendMail']],
    ['mcp__slack__send_message', {}, ['SendMessage']],
    ['developer__shell', { command: 'rm a' }, ['DeleteFiles']],
    ['run_terminal_command', { command: 'rm a' }, ['DeleteFiles']],
    ['create-refund', {}, ['MakePayments']],
    ['list_payments', {}, []],
    ['git_push', { force: true }, ['ForcePush']],
    ['git_push', { force: false }, ['Push']],
    ['execute_sql', { query: 'drop table t' }, ['DeleteData']],
    ['execute_sql', { query: 'select 1' }, []],
    ['message', { action: 'send' }, ['SendMessage']],
    ['message', { action: 'read' }, []],
  ])('classifies the tool %s with arguments %j as %j', (tool, args, actions) => {
    expect(deniedAs(fromModel(tool, args))).toEqual(withBroaderActions(actions));
  });

  it.each([
    ['missing', undefined],
    ['unreadable', UNREADABLE_ARGS],
    ['too long', { command: 'a'.repeat(MAX_SHELL_LENGTH + 1) }],
    ['nested too deeply', { command: '$('.repeat(50_000) }],
    ['parsed too often, in nested here-documents', { command: nestDocuments(6, 'ls;'.repeat(100)) }],
    ['wrapped in too many other commands', { command: `${'eval '.repeat(20)}ls` }],
  ])('denies a shell call whose command is %s', (_name, args) => {
    expect(deniedAs({ ...fromModel('Bash'), args })).toEqual(ACTIONS);
  });

  it.each([
    [
      'the shortest commands in the most wrappers',
      `${'eval '.repeat(8)}${'a '.repeat(500)}; sh -c '${'a;'.repeat(500)}'`,
    ],
    ['two nested here-documents', nestDocuments(2, 'git status')],
  ])('has enough work left to parse %s', (_name, command) => {
    expect(deniedAs(fromModel('Bash', { command }))).toEqual([]);
  });
});
