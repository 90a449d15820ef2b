import { useEffect, useRef } from 'preact/hooks';
import { CloseButton } from '../parts/dialog.tsx';
import { message, start } from './action.ts';

/** The last message that received focus. */
let focused: unknown;

/**
 * Shows the result of the last action until it is dismissed. The message receives focus once, so that the user can
 * reach Undo with one Tab press.
 */
export function Message() {
  const ref = useRef<HTMLParagraphElement>(null);
  const said = message.value;
  useEffect(() => {
    if (said !== focused) ref.current?.focus({ preventScroll: true });
    focused = said;
  }, [said]);
  if (said === undefined) return null;
  const change = { method: 'POST', path: 'undo', body: { undo: said.undo } } as const;
  const dismiss = (): void => {
    message.value = undefined;
  };
  return (
    <div class="message">
      <p ref={ref} role="status" tabIndex={-1}>
        {said.text}
      </p>
      {said.undo !== null && (
        <button
          type="button"
          class="link shown"
          onClick={() => void start({ title: 'Undo', verb: 'Undo', change })}
        >
          Undo
        </button>
      )}
      <CloseButton label="Dismiss" onClick={dismiss} />
    </div>
  );
}
