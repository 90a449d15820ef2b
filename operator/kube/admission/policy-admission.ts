// The webhook for policies: validates each change, and records its author.

import { isDeepStrictEqual } from 'node:util';
import { mapOf } from '../../../core/common/plain-value.ts';
import type { PolicyKind } from '../../../core/policy/description.ts';
import type { ParsedPolicy, Policy } from '../../../core/policy/policy.ts';
import { describeProblem } from '../../../core/policy/problem.ts';
import type { Clock } from '../../../lib/runtime/clock.ts';
import type { Log } from '../../../lib/runtime/log.ts';
import { toPrintable } from '../../../lib/runtime/printable.ts';
import { within } from '../../../lib/runtime/wait.ts';
import { type JsonPatchOperation, pointer } from '../../inject/json-patch.ts';
import { ADMISSION_WAIT_MS } from '../api/api-client.ts';
import type { Resource } from '../api/resource.ts';
import { CHANGED_BY, toChangedBy } from '../policies/changed-by.ts';
import type { Deletions } from '../policies/deletions.ts';
import { markedIdOf, parseResource } from '../policies/policy-resource.ts';
import type { AdmissionRequest, AdmissionResult } from './admission-server.ts';

/** The maximum length of a user name. Longer names are truncated. */
const MAX_NAME = 256;

/**
 * The maximum total length of the problems, and separately of the warnings. If the warnings of all webhooks exceed
 * 4,096 characters, the API server truncates each warning and drops the last ones.
 */
const MAX_LENGTH = 3_072;

const MAX_LINE_LENGTH = 1_024;

export type PolicyAdmissionOptions = {
  readonly deletions: Pick<Deletions, 'note'>;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Whether a policy with this id exists. Checked so that other clients of this port cannot fill the store with made-up
   * ids.
   */
  exists(id: string): boolean;
  /** See `Certificates.secrets`. */
  secrets(): readonly string[];
  /** The warnings that depend on the cluster and the time. Never rejects. */
  warningsOf(policy: Policy): Promise<readonly string[]>;
};

export class PolicyAdmission {
  readonly #options: PolicyAdmissionOptions;

  constructor(options: PolicyAdmissionOptions) {
    this.#options = options;
  }

  /** Rejects a policy if its `spec` is invalid, unless the `spec` is unchanged. */
  async admit({
    operation,
    object,
    oldObject,
    userInfo,
    dryRun,
  }: AdmissionRequest): Promise<AdmissionResult> {
    const by = String(userInfo.username ?? 'unknown').slice(0, MAX_NAME);
    if (operation === 'DELETE') {
      if (dryRun !== true) await this.#noteDeletion(oldObject ?? {}, by);
      return {};
    }
    // The spec is unchanged. Even an invalid policy must allow changes to its labels and finalizers.
    if (oldObject !== null && isDeepStrictEqual(object.spec, oldObject.spec))
      return { patch: stamp(object, annotationsOf(oldObject)[CHANGED_BY]) };
    const parsed = parse(object);
    if (parsed.kind === 'invalid') {
      const lines = shorten(parsed.problems.map(describeProblem));
      return { problem: ['the policy is not valid:', ...lines].join('\n- ') };
    }
    const [secret = ''] = this.#options.secrets();
    const generation = Number(mapOf(oldObject?.metadata).generation ?? 0) + 1;
    const changedBy = toChangedBy(by, { id: identify(object), generation }, secret);
    const warnings = [...(await this.#options.warningsOf(parsed.policy)), ...parsed.warnings];
    return { patch: stamp(object, changedBy), warnings: shorten(warnings) };
  }

  async #noteDeletion(policy: Resource, by: string): Promise<void> {
    const { deletions, clock, log, exists } = this.#options;
    const id = identify(policy);
    if (!exists(id)) return;
    const noted = deletions.note(id, by, clock.wallMs()).catch((error: unknown) => {
      log.warn('failed to record who deleted a policy', { policy: id, error });
    });
    // Wait briefly for the author to be stored. Otherwise the deletion could be published first, and the audit log
    // would lack its author.
    await within(clock, ADMISSION_WAIT_MS, noted);
  }
}

function identify({ kind, metadata }: Resource): string {
  return markedIdOf(kind as PolicyKind, mapOf(metadata));
}

/** Parses a policy under a placeholder name, because the API server resolves `generateName` only after the webhook. */
function parse(policy: Resource): ParsedPolicy {
  const metadata = { name: 'generated', ...mapOf(policy.metadata) };
  return parseResource(policy.kind as PolicyKind, { ...policy, metadata });
}

/** The first lines that fit, and a count of the rest. */
function shorten(lines: readonly string[]): readonly string[] {
  const printable = lines.map((line) => toPrintable(line, MAX_LINE_LENGTH));
  let length = 0;
  const end = printable.findIndex((line) => {
    length += line.length;
    return length > MAX_LENGTH;
  });
  return end === -1
    ? printable
    : [...printable.slice(0, end), `and ${lines.length - end} more: run flyball check to see them all`];
}

/** Sets the annotation to `changedBy`, overwriting any value that the user supplied. */
function stamp(object: Resource, changedBy: unknown): JsonPatchOperation[] {
  const { [CHANGED_BY]: present, ...others } = annotationsOf(object);
  if (changedBy === present) return [];
  const value = { ...others, ...(changedBy !== undefined && { [CHANGED_BY]: changedBy }) };
  return [{ op: 'add', path: pointer('metadata', 'annotations'), value }];
}

function annotationsOf({ metadata }: Resource): Readonly<Record<string, unknown>> {
  return mapOf(mapOf(metadata).annotations);
}
