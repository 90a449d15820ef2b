// A Secret that all replicas keep together.

import { mapOf } from '../../../core/common/plain-value.ts';
import { toProblem } from '../../../runtime/problem.ts';
import { type ApiClient, undefinedIfAbsent } from './api-client.ts';
import type { Resource } from './resource.ts';

/** Texts by name. */
export type Files = Readonly<Record<string, string>>;

/** `isRestored`: the Secret lacked a CA that this replica knew, and has it again. */
export type Renewal = { readonly isRestored: boolean };

export type SecretPlace = {
  readonly client: Pick<ApiClient, 'send'>;
  readonly namespace: string;
  readonly name: string;
};

/**
 * Makes it hold what `revise` makes of what it holds, which is nothing where there is none. Of replicas that do so at once one is first, and
 * the others revise what that one has written. Resolves to what it holds then. Rejects with the Problems of the API server.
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
