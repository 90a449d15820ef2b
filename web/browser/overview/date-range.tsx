// The controls that restrict the spend breakdown to a range of days.

import { useEffect, useRef } from 'preact/hooks';
import { address, go } from '../data/address.ts';

export function DateRange() {
  const { from, to } = address.value;
  return (
    <fieldset class="range" aria-label="Date range">
      <DateField label="From" name="from" />
      <DateField label="To" name="to" />
      {from + to !== '' && (
        <button type="button" class="button" onClick={() => go({ from: '', to: '' })}>
          Clear dates
        </button>
      )}
    </fieldset>
  );
}

function DateField({ label, name }: { readonly label: string; readonly name: 'from' | 'to' }) {
  const date = address.value[name];
  const field = useRef<HTMLInputElement>(null);
  // A `value` property would overwrite a half-typed date at each poll.
  useEffect(() => {
    if (field.current && field.current.value !== date) field.current.value = date;
  }, [date]);
  const choose = ({ validity, value }: HTMLInputElement): void => {
    if (validity.valid) go({ [name]: value, order: '' }, 'replaceState');
  };
  return (
    <label>
      {label}
      <input
        ref={field}
        type="date"
        min="2000-01-01"
        max="2999-12-31"
        onChange={(event) => choose(event.currentTarget)}
      />
    </label>
  );
}
