// Shows the arguments of a tool call awaiting approval. They are untrusted agent output, so they are always rendered as
// plain text.

import { Fragment } from 'preact';
import { useState } from 'preact/hooks';
import { isCut } from '../../../core/approvals/shown-call.ts';
import type { CallReply } from '../../../core/page/action-api.ts';
import type { Blocked } from '../../../core/page/page-api.ts';
import { type FetchResult, read, toUrl } from '../data/request.ts';

/** Splits before and after each quotation mark. */
const AT_QUOTES = /(")/;

/** Shows the arguments of a row, if it is a tool call, and on demand the parts that were cut from them. */
export function ToolArguments({
  row,
}: {
  readonly row: Pick<Blocked, 'id' | 'toolArguments'> | null | undefined;
}) {
  const [whole, setWhole] = useState<{ readonly id: string; readonly result: FetchResult<CallReply> }>();
  if (row === null || row === undefined || row.toolArguments === null) return null;
  const { id } = row;
  const result = whole?.id === id ? whole.result : undefined;
  const text = result?.kind === 'value' ? result.value.toolArguments : row.toolArguments;
  const showWhole = async () =>
    setWhole({ id, result: await read(toUrl(`calls/${encodeURIComponent(id)}`)) });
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
      {result?.kind !== 'value' && isCut(text) ? (
        <p class="caveat">
          <button type="button" class="button" onClick={showWhole}>
            Show the whole call
          </button>{' '}
          {result?.detail}
        </p>
      ) : (
        /\[(CUT|ROUNDED): /.test(text) && (
          <p class="caveat">An approval also covers the values marked [CUT] or [ROUNDED].</p>
        )
      )}
    </>
  );
}
