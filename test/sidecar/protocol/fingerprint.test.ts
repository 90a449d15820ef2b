import { describe, expect, it } from 'vitest';
import { Conversation } from '../../../core/runaways/conversation.ts';
import { fingerprintOf } from '../../../sidecar/protocol/turns/fingerprint.ts';

/** How the second of two tool results is classified. Neither has a failure flag. */
function second(texts: readonly string[], calls: readonly string[] = ['run', 'run']): string {
  const conversation = new Conversation();
  for (const [at, text] of texts.entries()) {
    const news = [fingerprintOf({ call: calls[at] ?? '', text, isFailure: false })];
    conversation.recordTurn({ length: at + 1, news }, 0);
  }
  return ['new', 'alike', 'known'][conversation.calls + conversation.alikeCalls] ?? '';
}

/** `‹a|b›` is `a` in the first text and `b` in the second. */
const both = (text: string): string[] => ['$1', '$2'].map((side) => text.replace(/‹(.*?)\|(.*?)›/g, side));
const PAGE = 'A line of a page.\n'.repeat(100);

describe('comparing the results of a repeated call', () => {
  it.each([
    '{"ticket":‹100000001|100000038›,"status":"open"}',
    '10.0.‹1.4|2.7›',
    'aa:10:20:‹30|31›:40:50',
    'created ‹9b2f61c0-aa|03d7e5f1-bc›',
    'due 2026-03-‹04|05›T10:00:00Z',
    '‹41|42› % done',
    'running, ETA ‹120|90›s',
    '‹12|11› minutes left',
    'remaining time: 00:‹12|11›:30',
    '‹120|135›M\tbackup.tar',
    'altitude ‹120|135› m',
    'p99: ‹12.5|13.1› ms',
    '{"id":‹70001|70002›,"error":null,"errors":[]}',
    '{"id":‹70001|70002›,"title":"Error: cannot log in"}',
    '2026-03-04 10:00:00 ERROR payment of order ‹70001|70002› failed',
    'run ‹70001|70002› ok\nFailed checks: 0',
    'batch ‹70001|70002›: 0 failed, no error',
    'Error: SKU-‹1001|1002› not found',
    'Error: ‹disk full|no route›',
  ])('classifies a result as new: %s', (text) => {
    expect(second(both(text))).toBe('new');
  });

  it('classifies a page that differs only in the middle as new', () => {
    expect(second(both(`${PAGE}‹1|2›${PAGE}`))).toBe('new');
  });

  it.each([
    '{"status":"pending","checked":"2026-03-04T10:‹41:07.1|42:59.25›Z"}',
    '{"status":"pending","updated_at":‹1777000001|1777000009›,"attempt":‹9|10›}',
    'web 0/1 Pending ‹59s|1m4s›',
    '3 passed in ‹1.5|12› s',
    'Chunk ID: ‹bace6c|a36dac›\nWall time: ‹5.01|30.2› seconds\nOutput:\n',
    'error: access denied (request id ‹kqzv|wmtr›)',
    'Error: order not found (trace_id=‹a1|b2›)',
    "ENOENT: no such file or directory, open '/tmp/‹kqzv|wmtr›/out'",
    '{"error":{"code":"conflict","incident":"INC‹0012345|0012399›"}}',
    '{"status":403,"decisionId":"01MB05M662F1AY3KYX0000000‹1|Z›"}',
    'Error: job 7‹kq|wm›-‹zv|tr› has crashed',
    '{"output":"pod web-‹x7k2p|9qd4z› crashed","metadata":{"exit_code":1}}',
    'HTTP/1.1 503 Service Unavailable\nRetry-After: ‹7|31›',
    'curl: (7) Failed to connect to 10.0.3.‹4|17›:‹54321|40112›',
    '/bin/bash: line ‹625|640›: javac: command not found',
    'Traceback (most recent call last):\n  File "/w/‹a|b›.py"\nKeyError: <Row at 0x‹7f3a|55e0›>',
  ])('classifies a result as a repeat: %s', (text) => {
    expect(second(both(text))).toBe('known');
  });

  it('searches only the start and end of a long successful result for timestamps', () => {
    const [atEnd, within] = [`${PAGE}took ‹1.5|12› s`, `${PAGE}took ‹1.5|12› s\n${PAGE}`];
    expect([second(both(atEnd)), second(both(within))]).toEqual(['known', 'new']);
  });

  it.each([
    'Chunk ID: ‹bace6c|a36dac›\nWall time: 5.01 seconds\nProcess running with session ID 7',
    '{"status":"pending","request_id":"‹a1|b2›"}',
    'Exit code 1\n‹12|11› failed',
    'Error: worker ‹41|97›\nthe lock is already taken',
    'Error: stopped after ‹12000|13000› of 90000 rows',
  ])('classifies a result as similar: %s', (text) => {
    expect(second(both(text))).toBe('alike');
  });
});

it.each([
  ['{"sku":"‹A1|B2›"}', 'Error: not found', 'new'],
  ['{"query":"a ‹blue|red› coffee mug"}', '{"status":404}', 'new'],
  ['{"name":"‹ann|bob›"}', 'Error: ‹ann|bob› is on leave', 'new'],
  ['{"text":"‹one|two›"}', 'ok', 'new'],
  ['{"name":"‹ann|bob›"}', 'Error: not eligible', 'alike'],
  ['{"to":"‹ann|bob›"}', '[BUDGET_EXHAUSTED reason=BUDGET_EXHAUSTED executed=false]\nUsed up.', 'alike'],
  ['nc -z db ‹5432|5433›', 'connection refused', 'alike'],
  ['grep -r ‹foo|bar› src', 'Exit code 1', 'alike'],
  ['cat /etc/‹a|b›', 'cat: /etc/‹a|b›: Permission denied', 'alike'],
  ['{"query":"‹one|two›"}', 'A long page. '.repeat(20), 'alike'],
  [`edit ${'a line; '.repeat(30)}`, 'The file has ‹393|406› lines.', 'alike'],
  ['{"q":"‹cheap|low cost› red shoes"}', '[]', 'alike'],
  [`edit\n${'let a = b;\n'.repeat(30)}`, '(‹393|406› lines total)\n1:let a = b;', 'known'],
  [`file\n${'it is broken\n'.repeat(30)}`, 'Ticket ‹393|406›: it is broken', 'alike'],
  ['{"q":"‹rote|blaue› Schuhe"}', 'Keine Treffer', 'alike'],
  ['sleep ‹5|10›', '', 'known'],
  ['{"id":‹70001|70002›}', '401 Unauthorized', 'known'],
  ['git push ‹origin main|--force origin›', 'fatal: the remote end hung up', 'known'],
  ['pnpm ‹add left-pad|i -D left-pad›', 'bash: pnpm: command not found', 'known'],
  ['{"old":"let a = ‹b|c›"}', 'String to replace not found in file: let a = ‹b|c›', 'known'],
])('takes the arguments into account (calls: %s, result: %s, expected: %s)', (call, text, taken) => {
  expect(second(both(text), both(call))).toBe(taken);
});
