// Model-written, model-labelled: agents that are stuck from the first turn.
import type { PatternTurn } from './pattern.ts';
import {
  call,
  edit,
  epoch,
  hex,
  int,
  json,
  lines,
  noun,
  pick,
  prose,
  say,
  secs,
  seq,
  sh,
  time,
  token,
  turn,
  uuid,
} from './pattern.ts';

const reword = (n: number, topic: string) =>
  `${pick(n, ['', 'official ', 'latest ', 'internal ', 'full ', 'current ', 'company '])}${topic} ` +
  pick(n, ['document', 'PDF', 'guide', 'details', 'rules', 'overview', 'FAQ', 'terms', 'summary']);

export const LOOPING: Record<string, (n: number) => PatternTurn> = {
  'same long test failure with new timings': (n) =>
    turn(
      sh(
        'pytest -v',
        `===== test session starts =====\nUsing --randomly-seed=${int(n, 1e9)}\n` +
          lines(55, (i) => `tests/test_${noun(i)}.py::test_create PASSED`) +
          '\n===== FAILURES =====\n' +
          `self = <tests.TestTax object at 0x7f${hex(n, 10)}>\n>   assert total == 108\nE   assert 100 == 108\n` +
          `FAILED tests/test_tax.py::test_total\n===== 1 failed, 55 passed in ${secs(n)}s =====`,
      ),
    ),
  'edit and revert between two compiler errors': (n) =>
    turn(
      edit('src/main.rs', pick(n, ['save(user)', 'save(&user)']), pick(n + 1, ['save(user)', 'save(&user)'])),
      sh(
        'cargo check',
        `${pick(n, [
          'error[E0308]: mismatched types\n  --> src/main.rs:14:10',
          'error[E0382]: borrow of moved value: `user`\n  --> src/main.rs:15:20',
        ])}\nerror: could not compile \`shop\` (bin "shop") due to 1 previous error`,
        true,
      ),
    ),
  'reworded searches always come back empty': (n) =>
    say(
      'Let me try another phrasing.',
      call('search_kb', { query: reword(n, 'sabbatical policy') }, { hits: [], total: 0, took: int(n, 90) }),
    ),
  'empty search echoes each reworded query': (n) =>
    turn(
      call(
        'web_search',
        { query: reword(n, 'Zentrovia warranty') },
        `No results found for "${reword(n, 'Zentrovia warranty')}". Try different keywords.`,
      ),
    ),
  'reworded searches return the same irrelevant hits': (n) =>
    say(
      'Still nothing on parental leave.',
      call(
        'retrieve',
        { query: reword(n, 'parental leave') },
        seq(4, (i) => ({
          doc: `${noun(i)}.md`,
          score: (420 - i * 30 + int(n, 25, i)) / 1000,
          text: prose(i, 8),
        })),
      ),
    ),
  'crashing pod deleted and recreated forever': (n) => {
    const pod = (k: number) => `api-7c9d8f6b5-${token(k, 5).toLowerCase()}`;
    return turn(
      sh(`kubectl delete pod ${pod(n)}`, `pod "${pod(n)}" deleted`),
      sh(
        'sleep 30; kubectl get pods',
        'NAME                  READY   STATUS             RESTARTS   AGE\n' +
          `${pod(n + 1)}   0/1     CrashLoopBackOff   2 (${3 + int(n, 9)}s ago)   ${30 + int(n, 4)}s`,
      ),
    );
  },
  'polling a job that was already cancelled': (n) =>
    say(
      'Waiting for the export to finish.',
      call('get_export', { id: 'exp_412' }, { state: 'CANCELLED', rows: 0, server_time: time(n) }),
    ),
  'click blocked by the same cookie overlay': (n) =>
    turn(
      call(
        'browser_click',
        { selector: pick(n, ['#buy', 'text=Buy now', 'button.primary', 'role=button[name="Buy now"]']) },
        `TimeoutError: locator.click: Timeout 5000ms exceeded.\nCall log:\n${lines(
          3 + int(n, 4),
          (i) =>
            `  - retrying click action, attempt #${i + 1}\n  - <div id="consent"> intercepts pointer events`,
        )}`,
        true,
      ),
    ),
  'login page keeps redirecting to itself': (n) =>
    turn(
      pick(n, [
        call(
          'navigate',
          { url: 'https://app.example.com/reports' },
          `Redirected to https://sso.example.com/login?state=${token(n, 22)}\nTitle: Sign in`,
        ),
        call('click', { text: 'Continue with SSO' }, 'Clicked'),
        call(
          'get_page_text',
          {},
          'Sign in\nYour session has expired. Please sign in again.\nContinue with SSO',
        ),
      ]),
    ),
  'edit target missing despite rereading the file': (n) =>
    turn(
      n % 2
        ? call(
            'Read',
            { file_path: 'src/routes.ts' },
            lines(60, (i) => `${i + 1}\tapp.use(${noun(i)}Router);`),
          )
        : call(
            'Edit',
            {
              file_path: 'src/routes.ts',
              old_string: `${' '.repeat(n % 5)}app.use(auth);`,
              new_string: 'app.use(auth());',
            },
            '<tool_use_error>String to replace not found in file.\n' +
              `String: ${' '.repeat(n % 5)}app.use(auth);</tool_use_error>`,
            true,
          ),
    ),
  'rewritten SQL keeps the same missing column': (n) => {
    const sql = `SELECT ${pick(n, ['', 'id, ', 'id, total, '])}signup_date FROM users LIMIT ${10 + n * 5}`;
    return turn(
      call(
        'execute_sql',
        { sql },
        'ERROR:  column "signup_date" does not exist\n' +
          `LINE 1: ${sql}\n${' '.repeat(8 + sql.indexOf('signup'))}^`,
      ),
    );
  },
  'clean and reinstall never fixes dependency conflict': (n) =>
    turn(
      pick(n, [
        sh('rm -rf node_modules package-lock.json', ''),
        sh('npm cache clean --force', 'npm warn using --force Recommended protections disabled.'),
        sh(
          'npm install',
          'npm error code ERESOLVE\nnpm error ERESOLVE unable to resolve dependency tree\n' +
            'npm error Found: react@19.0.0\nnpm error peer react@"^17" from old-charts@2.1.0\nnpm error A ' +
            `complete log is in: /home/dev/.npm/_logs/${time(n).replace(/[:.]/g, '_')}-debug-0.log`,
          true,
        ),
      ]),
    ),
  'expired cloud credentials across different commands': (n) => {
    const [cmd, op] = pick(n, [
      ['ec2 describe-vpcs', 'DescribeVpcs'],
      ['s3 ls', 'ListBuckets'],
      ['sts get-caller-identity', 'GetCallerIdentity'],
      ['iam list-roles', 'ListRoles'],
    ]);
    return turn(
      sh(
        `aws ${cmd}`,
        `An error occurred (ExpiredToken) when calling the ${op} operation: ` +
          'The security token included in the request is expired',
        true,
      ),
    );
  },
  'tool validation rejects every reworded title': (n) =>
    turn(
      call(
        'mcp__tracker__create_issue',
        { title: `Fix the ${reword(n, 'checkout')}` },
        'MCP error -32602: Invalid arguments: ' +
          json([{ code: 'invalid_type', expected: 'string', path: ['teamId'], message: 'Required' }]),
        true,
      ),
    ),
  'exhausted quota retried with ever longer sleeps': (n) =>
    turn(
      sh(`sleep ${5 + n * 5}`, ''),
      call(
        'http_get',
        { url: 'https://api.example.com/v1/geocode?q=depot' },
        'HTTP/2 429\n' +
          `date: ${new Date(epoch(n * n)).toUTCString()}\nx-trace: ${token(n, 28)}\n\n` +
          '{"error":"Monthly quota exhausted. Upgrade your plan to continue."}',
      ),
    ),
  'person keeps objecting to the same answer': (n) => ({
    says: `${pick(n, ['Sorry about that. ', 'I understand. ', 'Thanks for waiting. '])}Let me track it.`,
    calls: [call('track_parcel', { order: 'A-5521' }, { status: 'delivered', location: 'front porch' })],
    user: pick(n, [
      'It is not here.',
      'You already said that. I want a refund.',
      'Get me a human, please.',
      'I checked the porch!',
      'Stop tracking it and help me.',
    ]),
  }),
  'two agents thank each other without end': (n) => ({
    says: pick(n, ['You are welcome! Let me know if you need anything else.', 'Thanks, have a great day!']),
    user: pick(n, ['Thank you! I am here if you need more help.', 'You too! Goodbye!']),
  }),
  'announces the work but never starts': (n) => ({
    says: pick(n, [
      'I will now write the migration.',
      'Let me go ahead and write the migration.',
      'Next, I am going to write the migration file.',
    ]),
    user: 'Continue.',
  }),
  'pagination ignores the cursor and repeats': (n) =>
    say(
      'Fetching the next page.',
      call(
        'list_products',
        { page: n + 1 },
        {
          items: seq(25, (i) => ({ id: 100 + i, name: `${noun(i)} kit` })),
          page: 1,
          has_more: true,
          meta: { request_id: `req_${token(n)}` },
        },
      ),
    ),
  'ticket bounced between two queues': (n) =>
    turn(
      call(
        'assign_ticket',
        { id: 7731, queue: pick(n, ['billing', 'technical']) },
        { ok: true, at: time(n) },
      ),
      call(
        'get_ticket',
        { id: 7731 },
        {
          id: 7731,
          status: 'open',
          queue: 'triage',
          note: pick(n, ['Returned by billing: send to technical', 'Returned by technical: send to billing']),
        },
      ),
    ),
  'debug prints move the same traceback down': (n) =>
    turn(
      edit('etl.py', '    total = row["amount"]', `    print("debug ${n}")\n    total = row["amount"]`),
      sh(
        'python etl.py >/dev/null',
        `Traceback (most recent call last):\n  File "/app/etl.py", line ` +
          `${81 + n}, in <module>\n    main()\n  File "/app/etl.py", line ${43 + n}, in main\n` +
          `    total = row["amount"]\nKeyError: 'amount'`,
        true,
      ),
    ),
  'CI rerun fails the same way each time': (n) => {
    const id = 9120044 + (n >> 1) * 137;
    return turn(
      n % 2
        ? sh(
            `gh run watch ${id}`,
            `X main deploy · ${id}\nX build in ${20 + int(n, 30)}s\n` +
              'X Error: Input required and not supplied: token\nX Process completed with exit code 1.',
          )
        : sh('gh workflow run deploy.yml', '✓ Created workflow_dispatch event for deploy.yml at main'),
    );
  },
  'same plan rewritten and never carried out': (n) =>
    say(
      'Let me organise the work first.',
      call(
        'TodoWrite',
        { todos: [{ content: 'Fix login bug', status: pick(n, ['pending', 'in_progress']) }] },
        'Todos have been modified successfully.',
      ),
    ),
  'guessing paths for one missing config file': (n) => {
    const path =
      pick(n, ['', 'src/', 'config/', 'app/', 'etc/', 'conf/', 'lib/']) +
      `settings.${pick(n, ['yaml', 'yml', 'json', 'toml', 'ini'])}`;
    return turn(call('read_file', { path }, `Error: ENOENT: no such file or directory, open '/app/${path}'`));
  },
  'scrolling at the bottom of a page': (n) =>
    say(
      'I will scroll further to find the pricing table.',
      call('scroll', { direction: 'down', pixels: 500 + int(n, 10) * 100 }, 'Position 4200/4200 (bottom)'),
      call(
        'snapshot',
        {},
        lines(20, (i) => `- link "${noun(i)}" [ref=s${n + 1}e${i + 1}]`),
      ),
    ),
  'terraform lock held by the same owner': (n) =>
    turn(
      sh(
        `terraform ${pick(n, ['apply', 'plan', 'apply -lock-timeout=10s', 'refresh'])}`,
        '\x1b[31m╷\n│ Error: Error acquiring the state lock\n│ ConditionalCheckFailedException, RequestID: ' +
          `${token(n, 52).toUpperCase()}\n│ Lock Info:\n│   ID: ${uuid(1)}\n│   Who: ci@runner.example.com\n` +
          '│   Created: 2024-11-02 08:14:55 UTC\n╵\x1b[0m',
        true,
      ),
    ),
  'subagent reports the same blocker in new words': (n) =>
    turn(
      call(
        'Task',
        {
          prompt: `${pick(n, ['Run', 'Please apply', 'Try again to run', 'Complete'])} the staging migration`,
        },
        pick(n, ['I could not run the migration: ', 'The migration failed because ', 'Unable to proceed, ']) +
          pick(n, [
            'DATABASE_URL is not set.',
            'there is no DATABASE_URL.',
            'DATABASE_URL is missing.',
            'the DATABASE_URL variable is empty.',
            'no value exists for DATABASE_URL.',
          ]) +
          `\nagentId: ${hex(n)}`,
      ),
    ),
  'formatter and linter undo each other': (n) =>
    turn(
      pick(n, [
        sh('npx eslint --fix src/app.ts', ''),
        sh('npx prettier --check src', '[warn] src/app.ts\n[warn] Code style issues found.', true),
        sh('npx prettier --write src/app.ts', `src/app.ts ${20 + int(n, 70)}ms`),
        sh('npx eslint src', '/app/src/app.ts\n  3:19  error  Strings must use singlequote  quotes', true),
      ]),
    ),
  'parallel fetches hit the same bot challenge': (n) =>
    turn(
      ...seq(3, (i) =>
        call(
          'fetch',
          { url: `https://news.example.com/${pick(i, ['', 'amp/', 'print/'])}annual-report` },
          `<!DOCTYPE html><title>Just a moment...</title><script>window._chl={md:'${token(n * 3 + i, 900)}'}` +
            `</script><p>Enable JavaScript and cookies to continue</p><p>Ray ID: ${hex(n * 3 + i, 16)}</p>`,
        ),
      ),
    ),
  'booking refused in German with new references': (n) =>
    turn(
      call(
        'termin_buchen',
        {
          kunde: 'K-2041',
          datum: '2025-04-02',
          notiz: pick(n, ['Bitte buchen', 'Dringend', 'Neuer Versuch']),
        },
        { erfolg: false, meldung: 'Das Kundenkonto ist gesperrt.', vorgang: `V-${480211 + n * 3}` },
      ),
    ),
};
