// A Kubernetes cluster to try things on. Two ways lead to one: kind, where Docker is, and the testbed of this project, which needs
// neither Docker nor the internet.

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { createKindCluster } from './kind.ts';
import { canRun } from './program.ts';
import { createTestbedCluster } from './testbed.ts';

/** A running cluster. Every PersistentVolumeClaim gets a volume. */
export interface Cluster {
  /**
   * Runs kubectl, helm or a shell with both against the cluster, with `input` as standard input. Resolves to the
   * output, and rejects with the error output.
   */
  run(program: 'kubectl' | 'helm' | 'sh', args: readonly string[], input?: string): Promise<string>;
  /** Runs a shell command on the first node, among the processes of its pods and of the control plane of Kubernetes. */
  onNode(command: string): Promise<string>;
  /** Brings an image archive to every node. */
  load(archive: string): Promise<void>;
  /** From now on NetworkPolicies hold, until the cluster stops. A pod that is new may be without them for a second. */
  enforceNetworkPolicies(): Promise<void>;
  /** Deletes the cluster with everything in it. */
  stop(): Promise<void>;
  /** The shell commands for a person to reach the cluster with kubectl or helm, and to delete it. */
  readonly command: string;
  readonly end: string;
}

/** Where the testbed is, if it is there. */
export const TESTBED = resolve(
  process.env.FLYBALL_TESTBED ?? new URL('../../../shared/kube', import.meta.url).pathname,
);

/** The version that is asked for, such as v1.35.12; by default that of the provider. */
export const KUBERNETES = process.env.KUBE;

/** Starts an empty cluster of this name, in place of an earlier one. */
export async function startCluster(name: string): Promise<Cluster> {
  if (existsSync(TESTBED)) return createTestbedCluster(TESTBED, name);
  if ((await canRun('kind')) && (await canRun('docker'))) return createKindCluster(name, KUBERNETES);
  throw new Error('no cluster can be had: install Docker and kind, or set FLYBALL_TESTBED');
}
