// A user identity from the API server.

import { listOf, mapOf } from '../../../core/common/plain-value.ts';

/** UserInfo of authentication.k8s.io. Authorizers may use any of its fields. */
export type ClusterUser = {
  readonly username: string;
  readonly uid: string;
  readonly groups: readonly string[];
  readonly extra: Readonly<Record<string, readonly string[]>>;
};

/**
 * Whether the user is a pod. Pods may not sign in, because an agent with edit permission in its namespace could then
 * approve its own requests.
 */
export function isPod({ extra }: ClusterUser): boolean {
  return extra['authentication.kubernetes.io/pod-name'] !== undefined;
}

/** Parses a UserInfo. Returns undefined if it has no user name. */
export function readClusterUser(userInfo: unknown): ClusterUser | undefined {
  const { username, uid, groups, extra } = mapOf(userInfo);
  if (typeof username !== 'string' || username === '') return undefined;
  const toTexts = (list: unknown): readonly string[] => listOf(list).map(String);
  return {
    username,
    uid: typeof uid === 'string' ? uid : '',
    groups: toTexts(groups),
    extra: Object.fromEntries(Object.entries(mapOf(extra)).map(([name, list]) => [name, toTexts(list)])),
  };
}
