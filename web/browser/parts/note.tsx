/** An error message that screen readers announce when it appears. Renders nothing if `text` is empty. */
export function Note({ text }: { readonly text: string }) {
  if (text === '') return null;
  return (
    <p class="note" role="alert">
      {text}
    </p>
  );
}
