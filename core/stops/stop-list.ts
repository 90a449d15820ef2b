// The list of a control plane's stops, as it is stored in etcd, sent to sidecars, and saved by them.

import { parseJsonText } from '../common/json-text.ts';
import { isMap } from '../common/plain-value.ts';
import { parseActions, type StopAction, toActionData } from './stop-action.ts';

export type StopList = {
  /** The list's revision, which only increases; 0 before the first action. */
  readonly revision: number;
  readonly stops: readonly StopAction[];
  /** Proof that a replica sent this list. Absent in etcd, and if the list has unsaved stops. */
  readonly signatures?: readonly string[];
};

export const NO_STOPS: StopList = { revision: 0, stops: [] };

/** Serializes the list as JSON, in format 1 of docs/reference/compatibility.md. */
export function formatStopList({ revision, stops, signatures }: StopList): string {
  return JSON.stringify({ revision, stops: stops.map(toActionData), signatures });
}

/** Reads what `formatStopList` wrote; undefined for anything else. */
export function parseStopList(text: string): StopList | undefined {
  const data = parseJsonText(text);
  if (!isMap(data) || !Number.isSafeInteger(data.revision) || !Array.isArray(data.stops)) return undefined;
  const list = { revision: Number(data.revision), stops: parseActions(data.stops) };
  if (!Array.isArray(data.signatures)) return list;
  return { ...list, signatures: data.signatures.filter((each) => typeof each === 'string') };
}
