import { useEffect, useRef } from 'preact/hooks';
import { CloseButton } from '../parts/dialog.tsx';
import { message } from './action.ts';
import { UndoButton } from './buttons.tsx';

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
  const dismiss = ({ detail }: MouseEvent): void => {
    // After the first click of a double click on Undo, this button may be under the pointer.
    if (detail <= 1) message.value = undefined;
  };
  return (
    <div class="message">
      <p ref={ref} role="status" tabIndex={-1}>
        {said.text}
      </p>
      {said.undo !== null && <UndoButton undo={said.undo} />}
      <CloseButton label="Dismiss" onClick={dismiss} />
    </div>
  );
}
