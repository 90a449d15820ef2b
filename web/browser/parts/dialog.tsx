import type { ComponentChildren } from 'preact';
import { useId, useLayoutEffect, useRef } from 'preact/hooks';

type DialogProps = {
  /** `panel` is a side panel for details; `ask` is a centered dialog for a form. */
  readonly kind: 'panel' | 'ask';
  readonly title: ComponentChildren;
  /** Must unmount the dialog. */
  readonly onClose: () => void;
  readonly children: ComponentChildren;
};

/**
 * A dialog that is modal while mounted. On open it focuses its first field and selects that field's text. On close it
 * restores the previous focus.
 */
export function Dialog({ kind, title, onClose, children }: DialogProps) {
  const ref = useRef<HTMLDialogElement>(null);
  const id = useId();
  useLayoutEffect(() => {
    const dialog = ref.current;
    dialog?.showModal();
    const field = dialog?.querySelector('input');
    field?.focus();
    // Otherwise typed text is inserted before a prefilled value, which turns 5 into 50.20.
    field?.select();
    return () => dialog?.close();
  }, []);
  // Check that the dialog is still connected, because the close event can also fire after it has been unmounted.
  const closeByKey = (): void => void (ref.current?.isConnected && onClose());
  const closeByBackdrop = (event: Event): void => {
    if (kind === 'panel' && event.target === ref.current) onClose();
  };
  return (
    <dialog ref={ref} class={kind} aria-labelledby={id} onClose={closeByKey} onPointerDown={closeByBackdrop}>
      <div class="inside">
        <div class="title">
          <h2 id={id} tabIndex={-1}>
            {title}
          </h2>
          <CloseButton label="Close" onClick={onClose} />
        </div>
        {children}
      </div>
    </dialog>
  );
}

export function CloseButton({
  label,
  onClick,
}: {
  readonly label: string;
  onClick(event: MouseEvent): void;
}) {
  return (
    <button type="button" class="icon" aria-label={label} onClick={onClick}>
      <svg width="16" height="16" aria-hidden="true">
        <path d="M3 3l10 10M13 3L3 13" stroke="currentColor" stroke-width="1.5" />
      </svg>
    </button>
  );
}
