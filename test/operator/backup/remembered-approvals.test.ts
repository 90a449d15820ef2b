import { beforeEach, expect, it } from 'vitest';
import type { Approval, Question, RememberScope } from '../../../core/approvals/approval.ts';
import { applyVerdict, consult } from '../../../core/approvals/approval-list.ts';
import { EtcdApprovalStore } from '../../../operator/approvals/etcd-approval-store.ts';
import { formatBackup, parseBackup, takeBackup } from '../../../operator/backup/backup.ts';
import { type RestoreOptions, restore } from '../../../operator/backup/restore.ts';
import { Registry } from '../../../operator/registry/registry.ts';
import type { Store } from '../../../operator/store/store.ts';
import { useVirtualTime } from '../../time/virtual-time.ts';
import { createMemoryStore } from '../store/memory-store.ts';

const clock = useVirtualTime();
const now = (): number => Math.floor(clock.wallMs());
let store: Store;

/** A call to this address. Its request has the address as its id. Resolves to the kind of its verdict. */
async function ask(to: string, more: Partial<Question> = {}): Promise<string> {
  const question: Question = {
    namespace: 'team',
    agent: 'coder',
    user: '',
    policy: 'team/mail',
    what: 'send',
    digest: to,
    shown: `the text for ${to}`,
    session: 'one',
    repeatKey: to,
    addresses: [to],
    isOnlyAddresses: true,
    ...more,
  };
  const consultation = {
    question,
    subject: to,
    claim: crypto.randomUUID(),
    id: to,
    remembered: [],
    admit: (request: Approval) => request,
  };
  return (await new EtcdApprovalStore(store).update('team', (list) => consult(list, consultation, now())))
    .kind;
}

function decide(id: string, isYes: boolean, remember?: RememberScope): Promise<unknown> {
  const verdict = { id, isYes, by: 'ann', remember };
  return new EtcdApprovalStore(store).update('team', (list) => applyVerdict(list, verdict, now()));
}

const save = async (): Promise<string> => formatBackup(await takeBackup(store, now()));
const restoreFrom = (from: RestoreOptions['from']) =>
  restore({ store, clock, from, spentPercent: 0, by: 'bob', patienceMs: 0 });

beforeEach(async () => {
  store = createMemoryStore(clock);
  await new Registry(store, clock).publish({ documents: [], by: 'ann', conditions: [] });
  for (const to of ['always', 'session', 'once', 'open']) await ask(to);
  await decide('always', true, 'always');
  await decide('session', true, 'session');
  await decide('once', true);
});

it.each(['a file', 'a snapshot'])(
  'a restore of %s keeps remembered approvals, and no other',
  async (kind) => {
    const text = await save();
    if (kind === 'a file') store = createMemoryStore(clock);
    await restoreFrom(kind === 'a file' ? parseBackup(text, 'file') : { takenMs: now() });
    const books = await new EtcdApprovalStore(store).current();
    expect(books.get('team').map(({ id }) => id)).toEqual(['always', 'session']);
    expect([await ask('always', { session: 'two' }), await ask('session'), await ask('once')]).toEqual([
      'yes',
      'yes',
      'open',
    ]);
  },
);

it('a restored approval allows only what is remembered, because its own call may have run since the backup', async () => {
  await restoreFrom(parseBackup(await save(), 'file'));
  expect(await ask('always', { isOnlyAddresses: false })).toBe('open');
});

it('an approval that was withdrawn after the backup stays withdrawn if etcd still knows that', async () => {
  const text = await save();
  await decide('always', false);
  await restoreFrom(parseBackup(text, 'file'));
  expect([await ask('always'), await ask('session')]).toEqual(['open', 'yes']);
});

it('a backup has no arguments of open requests, and no line that version 0.7 would reject', async () => {
  const [head, ...lines] = (await save()).split('\n');
  expect(head).not.toContain('the text for');
  expect(lines.join()).not.toContain('approvals/books/');
});

it('a backup whose approvals were edited is rejected', async () => {
  const edited = (await save()).replace('coder', 'other');
  expect(() => parseBackup(edited, 'file')).toThrow('was modified');
});
