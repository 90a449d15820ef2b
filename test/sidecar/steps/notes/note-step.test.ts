import { expect, it } from 'vitest';
import type { OpenAdmission } from '../../../../sidecar/call/admission-step.ts';
import type { Governor } from '../../../../sidecar/call/governor.ts';
import { toNoteKeys } from '../../../../sidecar/steps/notes/note-keys.ts';
import { modelNotes } from '../../../../sidecar/steps/notes/note-step.ts';
import { RecordStore } from '../../../../sidecar/steps/record-store.ts';
import { createCall } from '../../../core/sample-rules.ts';
import { SILENT } from '../../../silent-log.ts';

it.each(['budget', 'runaway'] as const)(
  'a saved %s note starts the step only in its own conversation',
  async (kind) => {
    const call = createCall();
    const store = new RecordStore(undefined, { wallMs: () => 0 }, SILENT);
    store.set(toNoteKeys(call, 1)[kind], [{ at: 2, digest: '', text: 'A note.' }]);
    const active = { policies: { hasBudgetNotes: false }, onChange: () => undefined };
    const step = modelNotes({ active } as unknown as Governor, { store, log: SILENT });
    const { promise: loaded, resolve: wake } = Promise.withResolvers<void>();
    const begin = (opening: number) =>
      step.begin({
        calls: [{ request: { call } }],
        content: { model: { turn: { opening } } },
        wake,
      } as unknown as OpenAdmission);
    expect(begin(2)).toBeUndefined();
    expect(begin(1)).toBeDefined();
    await loaded;
  },
);
