/** A line on what is wrong, which screen readers say when it comes. '' shows nothing. */
export function Note({ text }: { readonly text: string }) {
  if (text === '') return null;
  return (
    <p class="note" role="alert">
      {text}
    </p>
  );
}
