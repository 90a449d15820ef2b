/** An error line, which screen readers announce when it appears. '' shows nothing. */
export function Note({ text }: { readonly text: string }) {
  if (text === '') return null;
  return (
    <p class="note" role="alert">
      {text}
    </p>
  );
}
