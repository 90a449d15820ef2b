import type { ComponentChildren, InputHTMLAttributes } from 'preact';
import { useId, useRef, useState } from 'preact/hooks';
import { Note } from '../parts/note.tsx';

/** Returns the trimmed value of the named form field. */
export type Entered = (name: string) => string;

type FormProps = {
  /** The label of the submit button. */
  readonly verb: string;
  /** Returns '' on success, or an error message. */
  readonly onSubmit: (entered: Entered) => Promise<string>;
  readonly onCancel?: (() => void) | undefined;
  readonly children: ComponentChildren;
};

/** A form that allows only one submission at a time, and keeps its input if the submission fails. */
export function Form({ verb, onSubmit, onCancel, children }: FormProps) {
  const [problem, setProblem] = useState('');
  const isSending = useRef(false);
  const submit = async (form: HTMLFormElement): Promise<void> => {
    const data = new FormData(form);
    isSending.current = true;
    setProblem('');
    setProblem(await onSubmit((name) => String(data.get(name) ?? '').trim()));
    isSending.current = false;
  };
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        if (!isSending.current) void submit(event.currentTarget);
      }}
    >
      {children}
      <Note text={problem} />
      <div class="buttons">
        {onCancel && (
          <button type="button" class="button" onClick={onCancel}>
            Cancel
          </button>
        )}
        <button type="submit" class="button main">
          {verb}
        </button>
      </div>
    </form>
  );
}

export function Field({ label, ...input }: { readonly label: string } & InputHTMLAttributes) {
  const id = useId();
  return (
    <div class="field">
      <label for={id}>{label}</label>
      <input id={id} autocomplete="off" {...input} />
    </div>
  );
}
