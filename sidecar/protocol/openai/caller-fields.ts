// Reads the user and the session from a request body of the OpenAI API.

import type { JsonScan } from '../json/json-scan.ts';
import { readId } from '../read-request/request-fields.ts';

/** The fields that identify the caller. Include them in a request's key table. */
export const CALLER_FIELDS = ['user', 'safety_identifier', 'prompt_cache_key'] as const;
export type CallerField = (typeof CALLER_FIELDS)[number];

/** The parsed caller fields. */
export class CallerFields {
  /** The session, from `prompt_cache_key`. */
  session: string | undefined = undefined;
  private readonly scan: JsonScan;
  private named: string | undefined = undefined;
  private safetyIdentifier: string | undefined = undefined;

  constructor(scan: JsonScan) {
    this.scan = scan;
  }

  /** The user, from `safety_identifier` or else `user`. */
  get user(): string | undefined {
    return this.safetyIdentifier ?? this.named;
  }

  read(field: CallerField): void {
    const id = readId(this.scan);
    if (field === 'user') this.named = id;
    else if (field === 'safety_identifier') this.safetyIdentifier = id;
    else this.session = id;
  }
}
