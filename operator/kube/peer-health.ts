// Asks another operator whether it has etcd.

import { parseJsonText } from '../../core/common/json-text.ts';
import { mapOf } from '../../core/common/plain-value.ts';
import { collect, sendRequest } from '../../lib/runtime/outbound/client.ts';
import { type HostPort, writeHostPort } from '../../lib/runtime/setting-parsers.ts';

const TIMEOUT_MS = 1_000;
const MAX_BYTES = 2 ** 20;

/** Whether the operator with this health address is a member, or undefined without a response. Never rejects. */
export async function isMemberAt(health: HostPort): Promise<boolean | undefined> {
  try {
    const url = new URL(`http://${writeHostPort(health)}/readyz`);
    const response = await sendRequest({ cas: [], proxy: undefined }, url, {
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    const checks = (await collect(response, MAX_BYTES)).toString().split('\n');
    const replica = checks.map((line) => mapOf(parseJsonText(line))).find(({ name }) => name === 'replica');
    return replica && replica.ok === true;
  } catch {
    return undefined;
  }
}
