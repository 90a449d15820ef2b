// The operator's own client of a test's API server.

import { ApiClient } from '../../../../operator/kube/api/api-client.ts';
import { createFolder } from '../../../folder.ts';
import type { ApiServer } from './api-server.ts';

export type OperatorClient = { readonly client: ApiClient; close(): Promise<void> };

/** `url` is the address of a relay in front of the server. */
export async function openClient(
  { url: own, caFile, token }: ApiServer,
  { url = own, silenceMs }: { readonly url?: string; readonly silenceMs?: number } = {},
): Promise<OperatorClient> {
  const folder = createFolder({ token });
  const address = { kubeApi: new URL(url), kubeCa: caFile, kubeToken: folder.pathOf('token') };
  const client = await ApiClient.open(address, silenceMs);
  const close = async (): Promise<void> => {
    await client.close();
    folder.remove();
  };
  return { client, close };
}
