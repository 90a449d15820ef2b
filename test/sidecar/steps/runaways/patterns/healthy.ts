// Model-written, model-labelled: repetitive work that makes progress for 60 turns.
import type { PatternTurn } from './pattern.ts';
import {
  call,
  day,
  edit,
  epoch,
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

export const HEALTHY: Record<string, (n: number) => PatternTurn> = {
  'type errors fixed one file at a time': (n) =>
    turn(
      edit(`src/${noun(n)}.ts`, 'load(req.query.id)', 'load(String(req.query.id))'),
      sh(
        'npx tsc --noEmit',
        n === 59
          ? ''
          : `Exit code 2\n${lines(
              59 - n,
              (i) =>
                `src/${noun(n + i + 1)}.ts(${9 + int(n + i, 80)},22): error TS2345: Argument of type 'string | ` +
                `undefined' is not assignable to parameter of type 'string'.`,
            )}`,
        n < 59,
      ),
    ),
  'failing test count falls after each edit': (n) =>
    n % 2 === 0
      ? turn(edit(`app/${noun(n / 2)}.py`, 'datetime.utcnow()', 'datetime.now(UTC)'))
      : turn(
          sh(
            'pytest -q | tail -1',
            `${n < 59 ? `${59 - n} failed, ` : ''}${200 + n} passed, 3 warnings in ${secs(n)}s`,
          ),
        ),
  'refactor with green tests after every edit': (n) =>
    say(
      `Migrating the ${noun(n)} module.`,
      edit(`src/${noun(n)}/index.ts`, `import moment from 'moment'`, `import dayjs from 'dayjs'`),
      sh(
        'npm test',
        '> shop@2.1.0 test\n> vitest run\n\n Test Files  60 passed (60)\n' +
          `      Tests  412 passed (412)\n   Duration  ${secs(n)}s`,
      ),
    ),
  'silent renames of different files': (n) =>
    turn(sh(`git mv src/components/${title(n)}.jsx src/components/${title(n)}.tsx`, '')),
  'translations saved with a constant acknowledgement': (n) =>
    turn(
      call('set_translation', { locale: 'en-GB', key: `${noun(n)}.help`, text: prose(n, 1) }, '{"ok":true}'),
    ),
  'cursor pagination through an audit log': (n) =>
    turn(
      call(
        'list_audit_events',
        { limit: 20, ...(n > 0 && { cursor: token(n, 24) }) },
        {
          data: seq(20, (i) => ({
            id: uuid(n * 20 + i),
            at: time(n * 20 + i),
            actor: 'svc-sync',
            action: `${noun(int(n, 60, i))}.updated`,
          })),
          has_more: n < 59,
          next_cursor: token(n + 1, 24),
        },
      ),
    ),
  'dead letter queue drained message by message': (n) =>
    turn(
      pick(n, [
        call(
          'sqs_receive',
          { queue: 'mail-dlq' },
          {
            Messages: [
              {
                MessageId: uuid(n),
                ReceiptHandle: token(n, 60),
                Body: `{"template":"${noun(n)}","user":${7000 + n}}`,
              },
            ],
          },
        ),
        call(
          'sqs_send',
          { queue: 'mail', body: `{"template":"${noun(n + 59)}","user":${6999 + n}}` },
          { MessageId: uuid(n), MD5OfMessageBody: hex(n + 99, 32) },
        ),
        call('sqs_delete', { queue: 'mail-dlq', receipt: token(n - 2, 60) }, '{}'),
      ]),
    ),
  'batched backfill with identical row counts': (n) =>
    turn(
      call(
        'execute_sql',
        {
          sql: `UPDATE events SET region = 'eu' WHERE id >= ${n * 5000} AND id < ${(n + 1) * 5000}`,
        },
        'UPDATE 5000',
      ),
    ),
  'same delete while the remainder shrinks': (n) =>
    turn(
      call(
        'query',
        { sql: 'DELETE FROM sessions WHERE expired LIMIT 10000' },
        `Query OK, 10000 rows affected (${secs(n)} sec)`,
      ),
      call(
        'query',
        { sql: 'SELECT COUNT(*) FROM sessions WHERE expired' },
        `+----------+\n| COUNT(*) |\n+----------+\n|   ${704312 - n * 10000} |\n+----------+`,
      ),
    ),
  'browser next button through a long catalogue': (n) =>
    turn(
      n % 2 === 0
        ? call('browser_click', { element: 'Next page', ref: 'e88' }, 'Clicked "Next page"')
        : call(
            'browser_snapshot',
            {},
            `- Page URL: https://shop.example.com/templates?page=${(n + 3) / 2}\n` +
              lines(40, (i) => `- link "${title(i)} settings" [ref=e${i}]`) +
              '\n' +
              lines(
                10,
                (i) =>
                  `- listitem: ${title(int(n, 60, i))} ${noun(int(n, 60, i + 20))} kit, $${9 + int(n, 90, i)}.00`,
              ) +
              '\n- button "Next page" [ref=e88]\n- contentinfo: Terms | Privacy | Contact',
          ),
    ),
  'form filled and saved for each row': (n) =>
    turn(
      call('browser_click', { selector: '#new-category' }, 'Dialog "New category" opened'),
      call('browser_fill', { selector: '#name', value: title(n) }, 'Filled #name'),
      call('browser_click', { selector: 'button[type=submit]' }, 'Dialog closed. Toast: "Category saved"'),
    ),
  'person dictates tasks one by one': (n) => ({
    says: 'Adding it. What is next?',
    calls: [call('add_task', { list: 'Launch', title: `Review the ${noun(n)} page` }, 'Task added.')],
    user: n < 59 ? `Review the ${noun(n + 1)} page` : 'That is all, thanks',
  }),
  'person approves each new section with continue': (n) => ({
    says: `## ${n + 1}. ${title(n)}\n\n${prose(n, 8)}\n\nShall I go on to the next section?`,
    user: 'continue',
  }),
  'rate limited import succeeds on each retry': (n) =>
    turn(
      call(
        'crm_upsert',
        { object: 'segment', name: title(n >> 1) },
        n % 2 ? { id: token(n), created: true } : 'HTTP 429 Too Many Requests\nRetry-After: 2',
        n % 2 === 0,
      ),
      ...(n % 2 ? [] : [sh('sleep 2', '')]),
    ),
  'red then green test driven development': (n) => {
    const w = noun(n >> 1),
      run = 'go test ./slug';
    return n % 2
      ? turn(
          edit('slug/slug.go', '// routes', `// routes\n\t"${w}": "/${w}",`),
          sh(run, `ok  \texample.com/app/slug\t${secs(n)}s`),
        )
      : turn(
          edit('slug/slug_test.go', '// cases', `// cases\n\t{"${w}", "/${w}"},`),
          sh(run, `--- FAIL: TestRoute/${w} (0.00s)\n    slug_test.go:41: got "", want "/${w}"\nFAIL`, true),
        );
  },
  'reading different error logs for a report': (n) =>
    say(
      `Collecting the errors from ${noun(n)}.`,
      sh(
        `grep ERROR /var/log/app/${noun(n)}.log | tail -8`,
        lines(
          2 + int(n, 6),
          (i) =>
            `${time(n * 9 + i)} ERROR ${noun(n)}: ${pick(int(n, 4, i), [
              'connection refused by upstream',
              `failed to parse ${noun(n + i)} payload`,
              'deadline exceeded',
              `${noun(n + i * 7)} not found`,
            ])}`,
        ),
      ),
    ),
  'rolling restart of sixty deployments': (n) =>
    turn(
      sh(`kubectl rollout restart deploy/${noun(n)}`, `deployment.apps/${noun(n)} restarted`),
      sh(`kubectl rollout status deploy/${noun(n)}`, `deployment "${noun(n)}" successfully rolled out`),
      sh('curl -s https://api.example.com/healthz', '{"status":"ok"}'),
    ),
  'rebase resolves a conflict in each commit': (n) =>
    turn(
      call('write_file', { path: `docs/${noun(n)}.md`, content: prose(n, 4) }, 'File written'),
      sh(
        'git add -A && git rebase --continue',
        `[detached HEAD ${hex(n, 7)}] Document ${noun(n)}\n` +
          ` 1 file changed, 4 insertions(+)\nRebasing (${n + 2}/64)\n` +
          `CONFLICT (content): Merge conflict in docs/${noun(n + 1)}.md\n` +
          `error: could not apply ${hex(n + 70, 7)}... Document ${noun(n + 1)}`,
        true,
      ),
    ),
  'debugger steps through a function': (n) =>
    turn(
      call(
        'debugger',
        { command: 'next' },
        `> /app/bootstrap.py(${20 + n})register_all()\n-> registry.add(${title(n)}Handler(config))\n(Pdb)`,
      ),
    ),
  'research search then read then note': (n) => {
    const k = Math.floor(n / 3),
      url = `https://docs.example.org/${noun(k)}/retention`;
    return turn(
      pick(n, [
        call('web_search', { query: `${noun(k)} data retention rules` }, [
          { title: `${title(k)} retention`, url, snippet: prose(k, 2) },
        ]),
        call('fetch', { url }, prose(k, 60)),
        call('save_note', { source: url, text: prose(k, 1) }, 'Saved.'),
      ]),
    );
  },
  'daily revenue fetched as a bare number': (n) =>
    turn(
      call(
        'run_query',
        { sql: `SELECT sum(total) FROM sales WHERE day = '${day(n)}'` },
        `[[${8000 + int(n, 500000) / 100}]]`,
      ),
    ),
  'tuning sweep with steadily better loss': (n) =>
    turn(
      sh(
        `python train.py --depth 6 --trees ${100 + n * 20}`,
        'Loading data/train.parquet (48210 rows)\n' +
          'UserWarning: No GPU found, falling back to CPU\n' +
          `val_loss=${(0.69 * 0.985 ** n).toFixed(4)} elapsed=${secs(n)}s`,
      ),
    ),
  'snapshots of different volumes all start pending': (n) =>
    turn(
      sh(
        `aws ec2 create-snapshot --volume-id vol-0${hex(n, 16)}`,
        JSON.stringify(
          {
            State: 'pending',
            SnapshotId: `snap-0${hex(n + 100, 16)}`,
            VolumeId: `vol-0${hex(n, 16)}`,
            StartTime: time(n),
            Progress: '',
            VolumeSize: 100,
            Encrypted: true,
          },
          null,
          4,
        ),
      ),
    ),
  'inbox triage reads and archives each email': (n) =>
    turn(
      n % 2
        ? call('archive_current', {}, 'Archived 1 conversation.')
        : call(
            'next_unread',
            {},
            `From: ${noun(n)}@example.com\nSubject: ${title(n)} digest\n\n${prose(n, 3)}` +
              '\n\nThis message is confidential. If you received it in error, please delete it.',
          ),
    ),
  'growing build log returned whole each time': (n) =>
    turn(
      call(
        'get_job_log',
        { job: 8841 },
        'Running with gitlab-runner 17.4.0\n' +
          lines(70, (i) => `  Downloaded dep-${noun(i)} v1.${i}.0`) +
          '\n' +
          lines(n + 1, (i) => `   Compiling shop-${noun(i)} v0.4.0 (/builds/shop/crates/${noun(i)})`),
      ),
    ),
  'chat posts differ only in timestamp': (n) =>
    turn(
      call(
        'slack_post_message',
        { channel: `#team-${noun(n)}`, text: 'Reminder: the deploy freeze starts on Friday.' },
        { ok: true, ts: (epoch(n) / 1000).toFixed(6) },
      ),
    ),
  'delegated reviews with a running checklist': (n) =>
    turn(
      call('Task', { prompt: `Review and document src/${noun(n)}` }, `Done. Findings: ${prose(n, 5)}`),
      call(
        'TodoWrite',
        { todos: seq(60, (i) => ({ content: noun(i), status: i <= n ? 'done' : 'pending' })) },
        'Todos have been modified successfully. Ensure that you continue to use the todo list.',
      ),
    ),
  'optional config missing but each package upgraded': (n) =>
    turn(
      sh(
        `cat packages/${noun(n)}/.npmrc`,
        `cat: packages/${noun(n)}/.npmrc: No such file or directory`,
        true,
      ),
      sh(
        `npm i -w packages/${noun(n)} zod@4 && git commit -am 'Upgrade zod in ${noun(n)}'`,
        `changed 1 package in 2s\n[upgrade ${hex(n, 7)}] Upgrade zod in ${noun(n)}\n 2 files changed`,
      ),
    ),
  'person tweaks a design and checks it': (n) => {
    const colour = (k: number) => pick(k, ['navy', 'teal', 'olive', 'maroon', 'grey', 'purple', 'black']);
    return {
      says: 'Updating it now.',
      user: `Nice. Now make the ${noun(n + 1)} heading ${colour(n + 1)}.`,
      calls: [
        call('set_style', { selector: `.${noun(n)} h2`, color: colour(n) }, 'OK'),
        call('reload_preview', {}, 'Preview reloaded. 0 console errors.'),
      ],
    };
  },
  'spreadsheet rows appended in Japanese': (n) =>
    turn(
      call(
        'sheets_append',
        { sheet: '売上', values: [[day(n), pick(n, ['東京', '大阪', '札幌']), 1000 + int(n, 9000)]] },
        `1 行を追加しました(範囲: 売上!A${n + 2}:C${n + 2})`,
      ),
    ),
};
