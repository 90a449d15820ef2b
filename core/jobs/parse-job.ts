// Converts stored jobs to JSON and back. The control plane also uses it to parse jobs from sidecars.

import { parseBucketName } from '../budgets/budget-name.ts';
import { VECTOR_LENGTH } from '../call/unit.ts';
import { parseJsonText } from '../common/json-text.ts';
import { isMap, isNonNegativeInteger, listOf, mapOf } from '../common/plain-value.ts';
import { CALLER_FIELDS, JOB_FORMAT, type Job } from './job.ts';

/** Serializes a job with its format version. */
export function formatJob(job: Job): string {
  return JSON.stringify({ format: JOB_FORMAT, job });
}

/** Parses a stored job. Returns undefined if it is malformed or has a different format version. */
export function parseJob(text: string): Job | undefined {
  const { format, job } = mapOf(parseJsonText(text));
  return format === JOB_FORMAT && isJob(job) ? job : undefined;
}

function isJob(data: unknown): data is Job {
  const { id, startedMs, calls } = mapOf(data);
  return (
    typeof id === 'string' &&
    isNonNegativeInteger(startedMs) &&
    listOf(calls).length > 0 &&
    isListOf(calls, isCall)
  );
}

function isCall(data: unknown): boolean {
  const { decision, caller, estimate, charges } = mapOf(data);
  return (
    typeof decision === 'string' &&
    isCaller(caller) &&
    isListOf(estimate, isNonNegativeInteger) &&
    isListOf(charges, isCharge)
  );
}

function isCaller(data: unknown): boolean {
  const caller = mapOf(data);
  return (
    CALLER_FIELDS.every((field) => isString(caller[field])) &&
    typeof caller.userVerified === 'boolean' &&
    (caller.keys === undefined || (isMap(caller.keys) && Object.values(caller.keys).every(isString)))
  );
}

function isCharge(data: unknown): boolean {
  const { bucket, unitIndex, group } = mapOf(data);
  const isUnit = isNonNegativeInteger(unitIndex) && unitIndex < VECTOR_LENGTH;
  return parseBucketName(bucket) !== undefined && isUnit && (group === undefined || isGroup(group));
}

function isGroup(data: unknown): boolean {
  const { models, globs = [] } = mapOf(data);
  const isModel = (each: unknown): boolean => isString(mapOf(each).model) && isString(mapOf(each).role);
  return isListOf(models, isModel) && isListOf(globs, isString);
}

function isListOf(data: unknown, isItem: (item: unknown) => boolean): boolean {
  return Array.isArray(data) && data.every(isItem);
}

function isString(data: unknown): boolean {
  return typeof data === 'string';
}
