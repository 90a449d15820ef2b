// Shows the arguments of a tool call awaiting approval. They are untrusted agent output, so they are always rendered as
// plain text.

import { Fragment } from 'preact';

/** Splits before and after each quotation mark. */
const AT_QUOTES = /(")/;

/** Shows the tool arguments in full, without truncation. See `Blocked.toolArguments` for the format of `text`. */
export function ToolArguments({ text }: { readonly text: string | null | undefined }) {
  if (text === null || text === undefined) return null;
  if (text === '') return <p class="caveat">The arguments of this call are not available.</p>;
  return (
    <>
      <code class="arguments" dir="ltr">
        {text.split(AT_QUOTES).map((piece, at) => (
          // Isolate each part, because right-to-left text would otherwise reorder the numbers and names around it.
          <Fragment key={at}>
            {/[^ -~]/.test(piece) ? <bdi dir="ltr">{piece}</bdi> : piece}
            {piece.endsWith(',') && <wbr />}
          </Fragment>
        ))}
      </code>
      {/\[(CUT|ROUNDED): /.test(text) && (
        <p class="caveat">An approval also covers the values marked [CUT] or [ROUNDED].</p>
      )}
    </>
  );
}
