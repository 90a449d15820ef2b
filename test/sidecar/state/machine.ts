// A user's state folder and policy files, and short-lived sidecars that use them as `flyball run` does.

import { onTestFinished } from 'vitest';
import { createPolicyDirectory } from '../../../cli/policy/policy-directory.ts';
import { CHAT } from '../../cli/gateway/gateway.ts';
import { sendCall } from '../../send-call.ts';
import { folderOf } from '../../temporary-folder.ts';
import { type GovernedOptions, policyOf, startGoverned } from '../governed.ts';

/** A limit on requests that denies at once. `bound` is its `budget` or `rates`, and any other fields. */
export const limitOf = (bound: string, name = 'calls'): string =>
  `{name: ${name}, unit: Requests, ${bound}, onLimit: {action: Deny}}`;

export function createMachine() {
  const folder = folderOf();
  const userFolder = folder.pathOf('state');
  /** Starts a sidecar with the policy file of a project. `limits` replace the file's content first. */
  const start = async (project: string, limits?: string[], more: Partial<GovernedOptions> = {}) => {
    const name = `${project}/limits.yaml`;
    if (limits !== undefined) folder.write(name, policyOf(limits));
    const policyPaths = [folder.pathOf(name)];
    const governed = await startGoverned({
      ...more,
      policies: createPolicyDirectory(policyPaths),
      parts: { userFolder, policyPaths, ...more.parts },
    });
    onTestFinished(governed.close);
    /** Resolves to `allowed`, or to the reason for the denial. */
    const call = async (headers = {}, model = CHAT.model) => {
      const response = await sendCall(
        `${governed.openaiBaseUrl}/chat/completions`,
        { ...CHAT, model },
        headers,
      );
      await response.arrayBuffer();
      return response.ok ? 'allowed' : response.headers.get('flyball-reason');
    };
    /** Calls until one is denied, or `most` times, and then exits. Resolves to the number of allowed calls. */
    const spend = async (most = 20, headers = {}) => {
      let allowed = 0;
      while (allowed < most && (await call(headers)) === 'allowed') allowed += 1;
      await governed.close();
      return allowed;
    };
    return { ...governed, call, spend };
  };
  const spend = async (most: number | undefined, ...words: Parameters<typeof start>) =>
    (await start(...words)).spend(most);
  return { folder, userFolder, start, spend };
}
