// Parses policy documents. A published policy is one line of JSON, identified by its digest.

import { attempt } from '../../core/common/attempt.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { DocumentCache } from '../../core/policy/document-cache.ts';
import { parsePolicies } from '../../core/policy/parse.ts';
import type { Policy, PolicyProblem } from '../../core/policy/policy.ts';
import { Problem } from '../../lib/runtime/problem.ts';
import { runToCompletion, type Steps } from '../../lib/runtime/slices.ts';
import { digestOf } from '../../lib/wire/digest.ts';
import { parseJsonMap } from '../store/json-map.ts';

/**
 * The size limit of one policy. An etcd write has a size limit too, and must carry other data along with the policy.
 */
export const MAX_DOCUMENT_BYTES = 2 ** 20;

export type PolicyDocument = {
  /** KIND/NAMESPACE/NAME, or KIND/NAME. */
  readonly policy: string;
  readonly text: string;
  readonly digest: string;
};

/**
 * Validates JSON texts for publication, and sorts them by policy id.
 *
 * @throws Problem (INVALID) for an invalid policy or a duplicate name, or (TOO_LARGE) for a policy that is too large.
 */
export function readDocuments(texts: readonly string[]): PolicyDocument[] {
  const documents = parseDocuments(texts, toInvalid).map((policy, i) => {
    const text = JSON.stringify(JSON.parse(texts[i] ?? ''));
    const document = { policy: idOf(policy), text, digest: digestOf([text]) };
    checkSize(document);
    return document;
  });
  return sortDocuments(documents);
}

/** A caching `readDocuments` for one policy source. It validates only documents that have changed. */
export class DocumentReader {
  /** Maps valid text to one document, and invalid text to none. */
  readonly #cache = new DocumentCache((text) => attempt(() => readDocuments([text])) ?? []);

  /** Fills the cache incrementally, so that a later `read` is fast. */
  *prepare(texts: readonly string[]): Steps {
    yield* this.#cache.mapAll(texts);
  }

  /** Behaves like `readDocuments`. */
  read(texts: readonly string[]): PolicyDocument[] {
    const documents = runToCompletion(this.#cache.mapAll(texts)).flat();
    const isValid = new Set(documents.map(({ policy }) => policy)).size === texts.length;
    // On failure, reparse everything, so that the error reports the position in the full list.
    return isValid ? sortDocuments(documents) : readDocuments(texts);
  }
}

/** Sorts documents by policy id, which is their order in the registry. */
export function sortDocuments(documents: readonly PolicyDocument[]): PolicyDocument[] {
  return documents.toSorted((a, b) => (a.policy < b.policy ? -1 : 1));
}

/** Wraps a document that was already published, possibly by another version, without validating it again. */
export function toPublishedDocument(text: string): PolicyDocument {
  return { policy: idOfDocument(text), text, digest: digestOf([text]) };
}

/**
 * Parses documents into policies. The publisher calls it before writing, and readers call it to get the limits.
 *
 * @throws The result of `toProblem` for the first invalid policy, or a Problem (INVALID) if a text is not JSON.
 */
export function parseDocuments(
  texts: readonly string[],
  toProblem: (problems: readonly PolicyProblem[], position: number) => Problem,
): Policy[] {
  return parsePolicies(texts.map(parseJson), 'stored').map((parsed, position) => {
    if (parsed.kind === 'invalid') throw toProblem(parsed.problems, position);
    return parsed.policy;
  });
}

/** The id of a published document, as in `PolicyDocument.policy`. It reads only kind and metadata. */
export function idOfDocument(text: string): string {
  const { kind, metadata } = parseJsonMap(text);
  const { namespace = 'default', name } = mapOf(metadata);
  return idOf({ namespace: kind === 'RateLimitPolicy' ? String(namespace) : undefined, name: String(name) });
}

function parseJson(text: string, position: number): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Problem('INVALID', `document ${position + 1} is not valid JSON`, error);
  }
}

function toInvalid(problems: readonly PolicyProblem[], position: number): Problem {
  const [{ path, message } = { path: '', message: 'is invalid' }] = problems;
  return new Problem('INVALID', `document ${position + 1} is not a valid policy: ${path} ${message}`);
}

function idOf({ namespace, name }: Pick<Policy, 'namespace' | 'name'>): string {
  return namespace === undefined ? `ClusterRateLimitPolicy/${name}` : `RateLimitPolicy/${namespace}/${name}`;
}

function checkSize({ policy, text }: PolicyDocument): void {
  const bytes = Buffer.byteLength(text);
  if (bytes <= MAX_DOCUMENT_BYTES) return;
  throw new Problem(
    'TOO_LARGE',
    `${policy} is ${bytes} bytes, but the maximum is ${MAX_DOCUMENT_BYTES}: split it into several policies`,
  );
}
