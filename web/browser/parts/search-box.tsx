// A search field whose text is kept in the URL.

import { useEffect, useRef, useState } from 'preact/hooks';
import { type Address, go } from '../data/address.ts';

/** The debounce time of the search. */
const TYPING_MS = 80;

type SearchProps = {
  readonly label: string;
  readonly value: string;
  toAddress(text: string): Partial<Address>;
};

export function SearchBox({ label, value, toAddress }: SearchProps) {
  const [typed, setTyped] = useState<string>();
  const timer = useRef<number>(undefined);
  useEffect(() => () => clearTimeout(timer.current), []);
  const type = (text: string): void => {
    setTyped(text);
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      go(toAddress(text), 'replaceState');
      setTyped(undefined);
    }, TYPING_MS);
  };
  return (
    <input
      type="search"
      placeholder={label}
      aria-label={label}
      value={typed ?? value}
      onInput={(event) => type(event.currentTarget.value)}
    />
  );
}
