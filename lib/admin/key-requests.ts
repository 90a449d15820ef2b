// The inputs and results of the admin actions on a gateway's key records.

import { listOf, mapOf } from '../../core/common/plain-value.ts';
import { type KeyRecord, parseKeyRecords } from '../../core/gateway/key-record.ts';
import { NAME } from '../runtime/name-parsers.ts';

/** The most records that one write may have. It is below etcd's maximum number of operations. */
export const MAX_RECORDS_PER_WRITE = 100;

/** Selects all records of a namespace or, with `id`, only the record of that token. */
export type KeyQuery = { readonly namespace: string; readonly id?: string | undefined };

export type KeyChange = { readonly namespace: string; readonly records: readonly KeyRecord[] };

/** `unmatched` means that the records were stored, but no gateway that enforces them is connected. */
export type KeyResult =
  { readonly outcome: 'done' | 'unmatched' } | { readonly outcome: 'full'; readonly problem: string };

/** Undefined if the data is not a valid query. */
export function parseKeyQuery(data: unknown): KeyQuery | undefined {
  const { namespace, id } = mapOf(data);
  return isNamespace(namespace) && (id === undefined || typeof id === 'string')
    ? { namespace, id }
    : undefined;
}

/** Undefined unless the namespace and all records are valid. */
export function parseKeyChange(data: unknown): KeyChange | undefined {
  const { namespace, records: given } = mapOf(data);
  const records = parseKeyRecords(given);
  return isNamespace(namespace) && records.length === listOf(given).length
    ? { namespace, records }
    : undefined;
}

/** Undefined if the data is not a result. */
export function parseKeyResult(data: unknown): KeyResult | undefined {
  const { outcome, problem } = mapOf(data);
  if (outcome === 'full') return { outcome, problem: String(problem) };
  return outcome === 'done' || outcome === 'unmatched' ? { outcome } : undefined;
}

function isNamespace(value: unknown): value is string {
  return typeof value === 'string' && NAME.test(value);
}
