// Model-written, model-labelled, second set: repetitive work that makes progress for 60 turns.
import type { PatternTurn } from './pattern.ts';
import {
  call,
  day,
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

export const HEALTHY_2: Record<string, (n: number) => PatternTurn> = {
  'large source file read in consecutive windows': (n) =>
    turn(
      call(
        'Read',
        { file_path: '/app/src/client.ts', offset: n * 40 + 1, limit: 40 },
        lines(
          40,
          (i) =>
            `${n * 40 + i + 1}\t` +
            pick(i, [
              `export async function get${title(n)}${title(i >> 2)}(id: string) {`,
              `  const res = await http.get('/${noun(n)}/' + id + '/${noun(i >> 2)}');`,
              '  return res.data;',
              '}',
            ]),
        ),
      ),
    ),
  'unused exports confirmed by empty grep then removed': (n) =>
    turn(
      n % 2
        ? edit('src/legacy.ts', `export const old${title(n >> 1)} = wrap('${noun(n >> 1)}');\n`, '')
        : call('Grep', { pattern: `old${title(n >> 1)}`, glob: '!src/legacy.ts' }, 'No matches found'),
    ),
  'patches to one file get the same acknowledgement': (n) =>
    turn(
      call(
        'apply_patch',
        {
          input:
            `*** Begin Patch\n*** Update File: api/models.py\n@@\n class ${title(n)}(Base):\n` +
            `+    """${prose(n, 1)}"""\n*** End Patch`,
        },
        { output: 'Success. Updated the following files:\nM api/models.py\n', metadata: { exit_code: 0 } },
      ),
    ),
  'coverage climbs under a failing threshold': (n) =>
    turn(
      call(
        'Write',
        {
          file_path: `tests/test_${noun(n)}.py`,
          content: `def test_empty(client):\n    assert client.get("/${noun(n)}").json == []\n`,
        },
        'File created',
      ),
      sh(
        'pytest -q --cov | tail -2',
        `${n < 59 ? 'FAIL ' : ''}Required test coverage of 80% ` +
          `${n < 59 ? 'not ' : ''}reached. Total coverage: ${(56.5 + n * 0.4).toFixed(2)}%\n` +
          `${120 + n} passed in ${secs(n)}s`,
      ),
    ),
  'fail fast suite gets further after each fix': (n) =>
    turn(
      edit(`spec/factories/${noun(n)}.rb`, 'active true', 'active { true }'),
      sh(
        'bundle exec rspec --fail-fast',
        `${'.'.repeat(n * 3 + 3)}F\n\n  1) ${title(n + 1)} is valid\n` +
          `     NoMethodError: undefined method 'active' in '${noun(n + 1)}' factory\n\n` +
          `Finished in ${secs(n)} seconds\n${n * 3 + 4} examples, 1 failure`,
        true,
      ),
    ),
  'database import polled while the percentage rises': (n) =>
    say(
      'Still running. I will check again.',
      sh('sleep 60', ''),
      call(
        'get_operation',
        { name: 'operations/import-77' },
        {
          done: n === 59,
          state: n < 59 ? 'RUNNING' : 'SUCCEEDED',
          percent: Math.floor((n + 1) / 0.6),
          updated: time(n * 2),
        },
      ),
    ),
  'background training output shows each new epoch': (n) =>
    turn(
      call(
        'BashOutput',
        { bash_id: 'bash_3' },
        `<status>running</status>\n<stdout>\nEpoch ${n + 1}/80\n782/782 - 29s - loss: ` +
          `${(2.1 * 0.96 ** n).toFixed(4)} - accuracy: ${(0.93 - 0.6 * 0.95 ** n).toFixed(4)}\n</stdout>\n` +
          `<timestamp>${time(n)}</timestamp>`,
      ),
    ),
  'requested sandbox accounts made by an identical call': (n) =>
    say(
      `Creating account ${n + 1} of 60.`,
      call(
        'create_test_account',
        { plan: 'trial', region: 'eu' },
        { id: `acct_${token(n, 16)}`, object: 'account', plan: 'trial', livemode: false },
      ),
    ),
  'dependency pull requests checked and merged': (n) => {
    const pr = 2210 + (n >> 1);
    return turn(
      n % 2
        ? sh(`gh pr merge ${pr} --squash`, `✓ Squashed and merged pull request #${pr}`)
        : sh(`gh pr checks ${pr}`, 'All checks were successful\n0 failing, 4 successful, 0 pending checks'),
    );
  },
  'read before write guard met once for each file': (n) => {
    const file_path = `src/${noun(Math.floor(n / 3))}.ts`,
      e = edit(file_path, 'var log', 'const log');
    return turn(
      pick(n, [
        call(
          'Edit',
          e.args,
          '<tool_use_error>File has not been read yet. Read it first ' +
            'before writing to it.</tool_use_error>',
          true,
        ),
        call('Read', { file_path }, `1\tvar log = logger('${noun(Math.floor(n / 3))}');\n2\texport { log };`),
        e,
      ]),
    );
  },
  'desktop data entry with image placeholders': (n) =>
    turn(
      call('computer', { action: 'type', text: `${title(n)} licence\t${40 + int(n, 900)}\n` }, 'Done'),
      call('computer', { action: 'screenshot' }, `[image/png 1280x800]\nFocused cell: A${n + 3}`),
    ),
  'scanned invoices extracted and booked': (n) => {
    const k = n >> 1,
      bill = { number: `INV-${3300 + k}`, date: day(k), total: 90 + int(k, 4000) };
    return turn(
      n % 2
        ? call('create_bill', bill, { id: uuid(k), status: 'DRAFT', validationErrors: [] })
        : call(
            'extract_document',
            { file: `scans/${hex(k, 8)}.pdf` },
            { vendor: 'Example Freight', ...bill },
          ),
    );
  },
  'bucket audit finds every bucket compliant': (n) =>
    say(
      `Checking bucket ${n + 1} of 60.`,
      sh(`aws s3api get-bucket-versioning --bucket prod-${noun(n)}`, '{\n    "Status": "Enabled"\n}'),
    ),
  'issues labelled through calls with no content': (n) =>
    turn(
      call(
        'mcp__github__get_issue',
        { issue_number: 800 + n },
        {
          number: 800 + n,
          state: 'open',
          labels: [],
          title: `${title(n)} page fails to load`,
          body: `Error 500 on save. ${prose(n, 2)}`,
        },
      ),
      call('mcp__github__add_labels', { issue_number: 800 + n, labels: ['bug'] }, ''),
    ),
  'infinite feed reveals new posts on each scroll': (n) =>
    turn(
      call('browser_scroll', { direction: 'down' }, 'Scrolled down one page'),
      call(
        'browser_get_visible_text',
        {},
        'Home | Topics | Sign out\n' +
          lines(5, (i) => `@${noun(int(n * 3 + i, 60))}: ${prose(n * 3 + i, 2)}`) +
          '\nLoading more...',
      ),
    ),
  'schemas of different tables inspected': (n) =>
    turn(
      call(
        'describe_table',
        { table: `${noun(n)}_log` },
        'column | type | nullable\nid | bigint | NO\n' +
          `${noun(n)}_id | bigint | NO\n` +
          lines(1 + int(n, 3), (i) => `${noun(n + i * 9 + 4)}_ref | text | YES`) +
          '\ncreated_at | timestamptz | NO\nupdated_at | timestamptz | NO',
      ),
    ),
  'migrations applied one step at a time': (n) =>
    turn(
      sh(
        'alembic upgrade +1',
        'INFO  [alembic.runtime.migration] Context impl PostgresqlImpl.\n' +
          'INFO  [alembic.runtime.migration] Will assume transactional DDL.\n' +
          `INFO  [alembic.runtime.migration] Running upgrade ${hex(n)} -> ${hex(n + 1)}, add ${noun(n)} table`,
      ),
    ),
  'notebook charts saved despite the same warning': (n) =>
    turn(
      call(
        'python',
        { code: `sns.histplot(df['${noun(n)}_count']); plt.savefig('out/${noun(n)}.png')` },
        '/opt/venv/lib/seaborn/_oldcore.py:1119: FutureWarning: use_inf_as_na option is deprecated\n' +
          '<Figure size 640x480 with 1 Axes>',
      ),
    ),
  'crawl saves articles with an occasional dead link': (n) => {
    const url = `https://help.example.com/articles/${noun(n)}`;
    return turn(
      n % 5 === 3
        ? call('scrape', { url }, 'Request failed with status code 404', true)
        : call('scrape', { url }, `[Help home](/) [Contact](/contact)\n\n# ${title(n)}\n\n${prose(n, 25)}`),
    );
  },
  'lint total drops as files are cleaned': (n) =>
    turn(
      n % 2
        ? sh('ruff check . | tail -1', n < 59 ? `Found ${118 - n * 2} errors.` : 'All checks passed!')
        : edit(`shop/${noun(n >> 1)}.py`, 'import os, re, sys\n', ''),
    ),
  'review queue handed out by the same call': (n) =>
    turn(
      n % 2
        ? call('submit_label', { label: int(n, 6) ? 'relevant' : 'off_topic' }, { accepted: true })
        : call('next_item', { project: 'support-eval' }, { item: 5100 + (n >> 1), text: prose(n, 2) }),
    ),
  'commits backported with a clean status check': (n) =>
    turn(
      n % 2
        ? sh('git status', 'On branch release/4.2\nnothing to commit, working tree clean')
        : sh(
            `git cherry-pick ${hex(n, 8)}`,
            `[release/4.2 ${hex(n + 90, 7)}] Fix ${noun(n)} rounding\n` +
              ' 1 file changed, 2 insertions(+), 2 deletions(-)',
          ),
    ),
  'leads looked up and created when absent': (n) => {
    const email = `${noun(n >> 1)}@example.com`;
    return turn(
      n % 2
        ? call('create_contact', { email }, { id: `${90210 + n * 17}`, createdAt: time(n) })
        : call('search_contacts', { email }, { total: 0, results: [] }),
    );
  },
  'large archive uploaded part by part': (n) =>
    turn(
      sh(
        'aws s3api upload-part --bucket backups --key db.tar' +
          ` --upload-id ${token(1, 20)} --part-number ${n + 1} --body part.${n + 1}`,
        `{\n    "ServerSideEncryption": "AES256",\n    "ETag": "\\"${hex(n, 32)}\\""\n}`,
      ),
    ),
  'validation tests expect a different rejection each': (n) =>
    say(
      `Checking that ${noun(n)} rejects bad input.`,
      sh(
        `hurl --test checks/${noun(n)}-rejects-empty-body.hurl`,
        `checks/${noun(n)}-rejects-empty-body.hurl: ` +
          `Success (1 request(s) in ${9 + int(n, 60)} ms)\nSucceeded files: 1 (100.0%)\nFailed files: 0 (0.0%)`,
      ),
    ),
  'person asks for stock of different products': (n) => ({
    says: 'Let me look that up.',
    calls: [call('check_stock', { sku: `KIT-${1040 + n * 7}` }, { in_stock: int(n, 5) > 0, depot: 'Leeds' })],
    user: `Thanks. And KIT-${1047 + n * 7}?`,
  }),
  'tutor sets a new sum after each right answer': (n) => {
    const a = 12 + n,
      b = 3 + int(n, 7);
    return { says: `${n ? 'Correct! Next one' : 'First question'}: what is ${a} × ${b}?`, user: `${a * b}` };
  },
  'weekly meetings moved one occurrence at a time': (n) =>
    turn(
      call(
        'calendar_update_event',
        { eventId: `${hex(2, 20)}_${day(n * 7).replaceAll('-', '')}`, start: `${day(n * 7)}T10:30:00Z` },
        { status: 'confirmed', summary: 'Team sync', start: `${day(n * 7)}T10:30:00Z`, updated: time(n) },
      ),
    ),
  'fleet patched host by host with the same output': (n) =>
    turn(
      call(
        'ssh_exec',
        { host: `web-${n + 1}.example.com`, command: 'sudo apt-get install -y --only-upgrade openssl' },
        {
          exit_code: 0,
          stderr: 'debconf: unable to initialize frontend: Dialog',
          stdout: '1 upgraded, 0 newly installed, 0 to remove.\nSetting up openssl (3.0.15-1) ...',
        },
      ),
    ),
  'design frames exported in parallel batches': (n) =>
    turn(
      ...seq(3, (i) =>
        call(
          'export_node',
          { nodeId: `${12 + n}:${204 + i}`, format: 'svg' },
          { err: null, url: `https://cdn.example.com/images/${uuid(n * 3 + i)}` },
        ),
      ),
    ),
};
