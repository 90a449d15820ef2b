// The dialogs for actions. Each also asks for a confirmation code if the server needs one.

import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { HOUR_MS } from '../../../core/common/time-units.ts';
import type { ExtraRequest, StopRequest } from '../../../core/page/action-api.ts';
import type { LimitRow } from '../../../core/page/page-api.ts';
import { MAX_REASON_LENGTH } from '../../../core/policy/stop-rule.ts';
import { MAX_STEPS } from '../../../core/policy/value/amount.ts';
import { nowMs } from '../data/clock.ts';
import type { WriteRequest } from '../data/request.ts';
import { Dialog } from '../parts/dialog.tsx';
import { LimitName } from '../parts/figures.tsx';
import type { AgentRef } from '../parts/link.tsx';
import { ToolArguments } from '../parts/tool-arguments.tsx';
import { exactAmount, parseField, toField, unitWord } from '../words/amounts.ts';
import { keyWords, spanWords, suggestTopUp, usedWords } from '../words/limits.ts';
import { nextMidnight } from '../words/times.ts';
import { closeDialog, codeNeeded, dialog, perform, type SimpleAction } from './action.ts';
import { type Entered, Field, Form } from './form.tsx';
import { SignInForm } from './sign-in.tsx';

/** Maps each option label to the stop's expiry time. */
const ENDS: Readonly<Record<string, (nowMs: number) => number | undefined>> = {
  'resumed manually': () => undefined,
  'in one hour': (ms) => ms + HOUR_MS,
  'tomorrow, 00:00': nextMidnight,
};

/** The open dialog, if any. */
export function ActionDialog() {
  const open = dialog.value;
  switch (open?.kind) {
    case undefined:
      return null;
    case 'stop':
      return <StopDialog agent={open.agent} />;
    case 'more':
      return <MoreDialog who={open.who} limit={open.limit} />;
    case 'code':
      return <CodeDialog act={open.act} />;
    case 'sign-in':
      return (
        <Dialog kind="ask" title="Sign in to take action" onClose={closeDialog}>
          <SignInForm onCancel={closeDialog} />
        </Dialog>
      );
  }
}

function CodeDialog({ act: { title, verb, change, request } }: { readonly act: SimpleAction }) {
  return (
    <FormDialog title={title} verb={verb} toChange={() => change}>
      {request && (
        <div>
          <p>{request.sentence}</p>
          <ToolArguments row={request} />
        </div>
      )}
    </FormDialog>
  );
}

function StopDialog({ agent: { name, namespace } }: { readonly agent: AgentRef }) {
  const toChange = (entered: Entered): WriteRequest => {
    const untilMs = ENDS[entered('until')]?.(nowMs.value);
    const until = untilMs === undefined ? null : new Date(untilMs).toISOString();
    const body: StopRequest = { on: { namespace, agent: name }, until, reason: entered('reason') };
    return { method: 'POST', path: 'stops', body };
  };
  return (
    <FormDialog
      title={
        <>
          Stop <bdi>{name}</bdi>?
        </>
      }
      verb="Stop"
      toChange={toChange}
    >
      <p>Running calls end within a second, new calls are denied, and subagents are also stopped.</p>
      <fieldset>
        <legend>Until</legend>
        {Object.keys(ENDS).map((end, at) => (
          <label key={end} class="choice">
            <input type="radio" name="until" value={end} defaultChecked={at === 0} />
            {end}
          </label>
        ))}
      </fieldset>
      <Field label="Reason, for your team (optional)" name="reason" maxLength={MAX_REASON_LENGTH} />
    </FormDialog>
  );
}

function MoreDialog({ who, limit }: { readonly who: string; readonly limit: LimitRow }) {
  const { unit, topUp } = limit;
  const suggested = toField(unit, suggestTopUp(limit));
  const toChange = (entered: Entered): WriteRequest | string => {
    const amount = parseField(unit, entered('amount'));
    if (amount === undefined)
      return `Enter an amount such as ${suggested}, greater than 0 and at most ${exactAmount(unit, MAX_STEPS)}.`;
    return { method: 'POST', path: 'extras', body: { limit: limit.id, amount } satisfies ExtraRequest };
  };
  const label = `More ${unitWord(unit)} ${spanWords(limit)}`;
  return (
    <FormDialog
      title={
        <>
          Allow <bdi>{who}</bdi> more
        </>
      }
      verb="Allow"
      toChange={toChange}
    >
      <p>This is a one-time top-up. The policy is not changed.</p>
      <p class="quiet">
        <LimitName limit={limit} />, for <bdi>{keyWords(limit)}</bdi>: {usedWords(limit)}.
        {topUp !== null && ` The next call needs at least ${exactAmount(unit, topUp)} more.`}
      </p>
      <Field label={label} name="amount" inputMode="decimal" defaultValue={suggested} required />
    </FormDialog>
  );
}

type FormDialogProps = {
  readonly title: ComponentChildren;
  readonly verb: string;
  /** Returns the request to send, or a validation error message. */
  readonly toChange: (entered: Entered) => WriteRequest | string;
  readonly children?: ComponentChildren;
};

function FormDialog({ title, verb, toChange, children }: FormDialogProps) {
  const submit = async (entered: Entered): Promise<string> => {
    const change = toChange(entered);
    return typeof change === 'string' ? change : perform(change, entered('code'));
  };
  return (
    <Dialog kind="ask" title={title} onClose={closeDialog}>
      <Form verb={verb} onSubmit={submit} onCancel={closeDialog}>
        {children}
        {codeNeeded.value && <CodeField key={codeNeeded.value.process} reason={codeNeeded.value.detail} />}
      </Form>
    </Dialog>
  );
}

function CodeField({ reason }: { readonly reason: string }) {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => ref.current?.querySelector('input')?.focus(), []);
  return (
    <>
      <p>{reason}</p>
      <div ref={ref}>
        <Field label="Confirmation code" name="code" spellcheck={false} required />
      </div>
    </>
  );
}
