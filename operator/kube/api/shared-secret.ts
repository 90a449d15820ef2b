// Reads and updates a Secret that all replicas share.

import { mapOf } from '../../../core/common/plain-value.ts';
import { toProblem } from '../../../lib/runtime/problem.ts';
import { type ApiClient, undefinedIfAbsent } from './api-client.ts';
import type { Resource } from './resource.ts';

/** The entries of a Secret, decoded. */
export type Files = Readonly<Record<string, string>>;

/** `isRestored` is true if this replica put back a CA that was missing from the Secret. */
export type Renewal = { readonly isRestored: boolean };

export type SecretPlace = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly namespace: string;
  readonly name: string;
};

/**
 * Updates the Secret with `revise`, which receives no entries if the Secret does not exist. If another replica writes
 * first, the update is retried on top of that write. Resolves to the final entries.
 *
 * @throws If an API request fails.
 */
export async function keepSecret(
  { client, namespace, name }: SecretPlace,
  revise: (files: Files) => Promise<Files>,
): Promise<Files> {
  const path = `/api/v1/namespaces/${namespace}/secrets`;
  const found = await client.send({ method: 'GET', path: `${path}/${name}` }).catch(undefinedIfAbsent);
  const files = readFiles(found);
  const revised = await revise(files);
  if (Object.entries(revised).every(([file, text]) => files[file] === text)) return revised;
  const empty = { apiVersion: 'v1', kind: 'Secret', metadata: { name, namespace } };
  const body = { ...empty, ...found, data: toData(revised) };
  try {
    if (found === undefined) await client.send({ method: 'POST', path, body });
    else await client.send({ method: 'PUT', path: `${path}/${name}`, body });
    return revised;
  } catch (error) {
    if (toProblem(error).code !== 'CONFLICT') throw error;
    return keepSecret({ client, namespace, name }, revise);
  }
}

function readFiles(secret: Resource | undefined): Files {
  return mapValues(mapOf(secret?.data), (value) => Buffer.from(String(value), 'base64').toString());
}

function toData(files: Files): Files {
  return mapValues(files, (text) => Buffer.from(String(text)).toString('base64'));
}

function mapValues(map: object, convert: (value: unknown) => string): Files {
  return Object.fromEntries(Object.entries(map).map(([name, value]) => [name, convert(value)]));
}
