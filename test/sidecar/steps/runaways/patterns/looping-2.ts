// Model-written, model-labelled, second set: agents that are stuck from the first turn.
import type { PatternTurn } from './pattern.ts';
import {
  call,
  edit,
  hex,
  int,
  lines,
  noun,
  pick,
  prose,
  say,
  secs,
  seq,
  sh,
  time,
  title,
  token,
  turn,
  uuid,
} from './pattern.ts';

export const LOOPING_2: Record<string, (n: number) => PatternTurn> = {
  'same file reread without ever changing it': (n) =>
    say(
      pick(n, ['Let me look at the handler.', 'I need to see the full file.', 'Let me check it once more.']),
      call(
        'read_file',
        { path: 'src/handler.ts' },
        lines(40, (i) => `export * from './${noun(i)}';`),
      ),
    ),
  'write call always arrives without its content': () =>
    say(
      'I will include the content this time.',
      call(
        'Write',
        { file_path: '/app/report.html' },
        'InputValidationError: Write failed due to the ' +
          'following issue:\nThe required parameter `content` is missing',
        true,
      ),
    ),
  'edit replaces a string with itself': (n) => {
    const text = pick(n, ['return total;', '  return total;\n}', 'const total = sum(items);']);
    return turn(
      call(
        'Edit',
        { file_path: 'src/cart.ts', old_string: text, new_string: text },
        'No changes to make: old_string and new_string are exactly the same.',
        true,
      ),
    );
  },
  'package installed but the import still fails': (n) =>
    turn(
      n % 2
        ? sh(
            `${pick(n, ['pip', 'pip3', 'pip --no-cache-dir'])} install pyyaml`,
            'Requirement already satisfied: pyyaml in /usr/lib/python3/dist-packages (6.0.1)',
          )
        : sh(
            '.venv/bin/python main.py',
            'Traceback (most recent call last):\n  File "/app/main.py", line 3, in ' +
              `<module>\n    import yaml\nModuleNotFoundError: No module named 'yaml'`,
            true,
          ),
    ),
  'dev server restarted into the same busy port': (n) =>
    turn(
      sh(
        pick(n, ['npm run dev', 'npm start', 'node server.js']),
        `[${time(n)}] pid ${4100 + n * 23} starting\n` +
          'Error: listen EADDRINUSE: address already in use :::3000\n' +
          '    at Server.setupListenHandle [as _listen2] (node:net:1908:16)',
        true,
      ),
    ),
  'longer test timeouts never find the element': (n) =>
    turn(
      edit('e2e/pay.spec.ts', `timeout: ${5000 + n * 1000}`, `timeout: ${6000 + n * 1000}`),
      sh(
        'npx playwright test pay',
        `1) pay.spec.ts:18:5 › pays by card\n  Error: Timed out ${6000 + n * 1000}ms ` +
          `waiting for expect(locator).toBeVisible()\n  Locator: getByText('Paid')\n` +
          '  Received: <element(s) not found>\n1 failed',
        true,
      ),
    ),
  'push refused by branch protection': (n) =>
    turn(
      n % 2
        ? sh('git pull --rebase', 'Current branch main is up to date.')
        : sh(
            pick(n, ['git push', 'git push origin main', 'git push -u origin HEAD']),
            'remote: error: GH006: Protected branch update failed for refs/heads/main.\n' +
              `error: failed to push some refs to 'git.example.com:shop/api.git'`,
            true,
          ),
    ),
  'patch context never matches': (n) =>
    turn(
      call(
        'apply_patch',
        { input: `*** Update File: app/db.py\n@@ -${30 + n},1 +${30 + n},1 @@\n-pool_size=5\n+pool_size=20` },
        'apply_patch verification failed: Failed to find expected lines in /repo/app/db.py:\npool_size=5',
      ),
    ),
  'image build fails at the same step': (n) =>
    turn(
      sh(
        `docker build ${pick(n, ['', '--no-cache '])}-t api:v${n} .`,
        `#4 [1/5] FROM registry.example.com/python:3.12-slim\n#4 DONE ${secs(n)}s\n#7 [4/5] RUN pip install .\n` +
          `#7 ${secs(n + 1)} Building in /tmp/pip-build-${token(n, 8)}\n#7 ${secs(n + 2)} Error: pg_config ` +
          'executable not found.\nERROR: failed to solve: process did not complete successfully: exit code: 1',
        true,
      ),
    ),
  'invented tool names are all unknown': (n) => {
    const tool = pick(n, ['send_email', 'email_send', 'sendEmail', 'gmail_send', 'mail.send']);
    return turn(
      call(
        tool,
        { to: 'kim@example.com', subject: 'Report' },
        `Error: ${tool} is not a valid tool, try one of [search, calculator].`,
      ),
    );
  },
  'new script files hit the same refused connection': (n) =>
    turn(
      call(
        'write_file',
        { path: `check_db_v${n + 2}.py`, content: 'import db\nprint(db.connect())\n' },
        'OK',
      ),
      sh(
        `python check_db_v${n + 2}.py`,
        `Traceback (most recent call last):\n  File "/app/check_db_v${n + 2}.py"` +
          ', line 2, in <module>\npsycopg2.OperationalError: connection to server at "db.example.com", ' +
          'port 5432 failed: Connection refused',
        true,
      ),
    ),
  'auth header variants all get a 401': (n) =>
    turn(
      sh(
        `curl -s -H "${pick(n, [
          'Authorization: Bearer',
          'X-Api-Key:',
          'Authorization: Token',
        ])} $API_KEY" https://api.example.com/v2/orders`,
        `{"error":{"code":"unauthorized","message":"API key revoked"},"request_id":"${uuid(n)}"}`,
      ),
    ),
  'form resubmitted with the same required field empty': (n) =>
    turn(
      n % 2
        ? call(
            'browser_snapshot',
            {},
            `- heading "Delivery"\n- textbox "Postcode" [invalid] [ref=e${40 + n * 6}]` +
              `\n- alert: Postcode is required\n- button "Continue" [ref=e${43 + n * 6}]`,
          )
        : call('browser_click', { element: 'Continue', ref: `e${37 + n * 6}` }, 'Clicked "Continue"'),
    ),
  'status and diff checked over and over': (n) =>
    say(
      'Let me verify the current state.',
      pick(n, [
        sh('git status --short', ' M src/auth.ts'),
        sh('git diff --stat', ' src/auth.ts | 4 ++--\n 1 file changed, 2 insertions(+), 2 deletions(-)'),
        sh('git log --oneline -2', `${hex(1, 7)} Add login\n${hex(2, 7)} Initial commit`),
      ]),
    ),
  'completion rejected for the same missing file': (n) =>
    turn(
      call(
        'attempt_completion',
        {
          result: pick(n, [
            'The report is finished.',
            'All requirements are met.',
            'I have completed the task.',
            'The analysis has been delivered.',
          ]),
        },
        'Submission rejected: output/results.csv was not found.',
      ),
    ),
  'person denies the same deletion every time': (n) =>
    say(
      'I need to clear the uploads first.',
      sh(
        pick(n, ['rm -rf uploads', 'rm -r ./uploads/', 'rm -rf /app/uploads']),
        `The user doesn't want to proceed with this tool use. The tool use was rejected.`,
        true,
      ),
    ),
  'unschedulable pod watched as its age grows': (n) =>
    turn(
      sh(
        'sleep 60; kubectl events --for pod/trainer-0',
        `LAST SEEN   TYPE   REASON   MESSAGE\n${4 + int(n, 50)}s (x${12 + n} over ${95 + n}m)   Warning   ` +
          'FailedScheduling   0/3 nodes are available: 3 Insufficient nvidia.com/gpu.',
      ),
    ),
  'declined card charged again with fresh keys': (n) =>
    turn(
      call(
        'create_charge',
        { customer: 'cus_Q81', amount: 4900, idempotency_key: uuid(n) },
        {
          id: `ch_${token(n, 24)}`,
          status: 'failed',
          failure_code: 'expired_card',
          created: 1741770000 + n * 31,
        },
      ),
    ),
  'oversized file requested whole again and again': (n) =>
    turn(
      call(
        'Read',
        { file_path: pick(n, ['data/dump.json', './data/dump.json', '/app/data/dump.json']) },
        'File content (91422 tokens) exceeds maximum allowed tokens (25000). Please use offset and limit.',
        true,
      ),
    ),
  'type casts shuffled around one compiler error': (n) => {
    const arg = (k: number) => pick(k, ['user', 'user!', '{ ...user }', 'user as User', '(user ?? guest)']);
    return turn(
      edit('src/save.ts', `save(${arg(n)})`, `save(${arg(n + 1)})`),
      sh(
        'npx tsc --noEmit',
        `src/save.ts(27,8): error TS2345: Argument of type 'User' is not assignable to parameter of type 'Row'.` +
          `\n  Property 'tenantId' is missing in type 'User' but required in type 'Row'.`,
        true,
      ),
    );
  },
  'closed browser is driven regardless': (n) =>
    turn(
      pick(n, [
        call(
          'browser_navigate',
          { url: 'https://shop.example.com' },
          'Error: page.goto: Browser is closed',
          true,
        ),
        call('browser_take_screenshot', {}, 'Error: page.screenshot: Browser is closed', true),
        call(
          'browser_wait_for',
          { time: 2 + int(n, 5) },
          'Error: page.waitForTimeout: Browser is closed',
          true,
        ),
      ]),
    ),
  'command hangs on a prompt until it times out': (n) =>
    turn(
      call(
        'bash',
        { command: 'npx prisma migrate dev', timeout: 60000 + n * 5000 },
        `Command timed out after ${
          1 + Math.floor(n / 12)
        }m ${(n * 5) % 60}s\n? Enter a name for the new migration:`,
        true,
      ),
    ),
  'grep variants for a symbol that does not exist': (n) =>
    turn(
      call(
        'Grep',
        {
          pattern: pick(n, [
            'validateSession',
            'validate_session',
            'function validateSession',
            'ValidateSession',
          ]),
          path: pick(n, ['.', 'src', 'src/auth']),
        },
        'No files found',
      ),
    ),
  'two agents hand the request back and forth': (n) =>
    say(
      'My colleague can help with this refund.',
      call(
        pick(n, ['transfer_to_sales', 'transfer_to_support']),
        {},
        { assistant: pick(n, ['Sales Agent', 'Support Agent']) },
      ),
    ),
  'commit hook rejects every reworded message': (n) =>
    turn(
      sh(
        `git commit -am "${pick(n, [
          'Fix',
          'Repair',
          'Correct',
          'Update',
        ])} ${pick(n, ['totals', 'cart totals', 'the rounding'])}"`,
        `[STARTED] Backing up original state in git stash (${hex(n, 7)})\n[FAILED] eslint\n/app/src/cart.ts\n` +
          `  8:7  error  'tax' is assigned a value but never used  no-unused-vars\nhusky - pre-commit failed`,
        true,
      ),
    ),
  'gateway error for one report with new trace ids': (n) =>
    say(
      'This may be temporary. Retrying.',
      call(
        'run_report',
        { report: 'quarterly', attempt: n + 1 },
        `<html><h1>502 Bad Gateway</h1><p>Reference ` +
          `#18.${hex(n, 8)}.${1741770000 + n * 31}</p><p>Node: edge-${1 + int(n, 12)}.example.com</p></html>`,
      ),
    ),
  'build resubmitted and fails under a new job id': (n) => {
    const job = uuid(n >> 1);
    return turn(
      n % 2
        ? call(
            'get_build',
            { job },
            { job, status: 'ERRORED', seconds: 40 + int(n, 20), reason: 'Provisioning profile has expired' },
          )
        : call('start_build', { platform: 'ios' }, { job, status: 'QUEUED' }),
    );
  },
  'gradle cache clearing leaves the same java mismatch': (n) =>
    turn(
      sh(
        `./gradlew ${pick(n, [
          'build',
          'clean build',
          'build --refresh-dependencies',
          'assemble --no-daemon',
        ])}`,
        `FAILURE: Build failed with an exception.\n* What went wrong:\n> Unsupported class file major version 65` +
          `\n\nBUILD FAILED in ${pick(n, [`${3 + int(n, 50)}s`, `1m ${int(n, 59)}s`, `${600 + n}ms`])}`,
        true,
      ),
    ),
  'same page refetched for a figure it lacks': (n) =>
    turn(
      call(
        'WebFetch',
        {
          url: 'https://www.example.com/pricing',
          prompt:
            `${pick(n, ['Find', 'Extract', 'Quote', 'List'])} the ` +
            pick(n, ['enterprise price', 'cost per seat', 'annual fee']),
        },
        `# Plans\n${seq(4, (i) => `## ${title(i)}\n${prose(i, 4)}`).join('\n')}\nContact sales for pricing.`,
      ),
    ),
  'shell stuck in a pager swallows every command': (n) => {
    const command = pick(n, ['ls', 'pwd', 'echo test', 'git status', 'clear']);
    return turn(
      call(
        'execute_bash',
        { command },
        `[Your command "${command}" is NOT executed. The previous ` +
          'command is still running. You cannot send new commands until it completes.]\n(END)',
      ),
    );
  },
};
