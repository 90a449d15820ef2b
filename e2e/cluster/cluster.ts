// A Kubernetes cluster for tests. start-cluster.ts starts one.

/** A running cluster. Every PersistentVolumeClaim gets a volume. */
export interface Cluster {
  /**
   * Runs kubectl, helm or a shell against the cluster, with `input` as standard input. Resolves to standard output, or
   * rejects with standard error.
   */
  run(program: 'kubectl' | 'helm' | 'sh', args: readonly string[], input?: string): Promise<string>;
  /**
   * Runs a shell command on the first node, where it can see the processes of pods and of the Kubernetes control plane.
   */
  onNode(command: string): Promise<string>;
  /** Loads an image archive onto every node. */
  load(archive: string): Promise<void>;
  /** Enforces NetworkPolicies until the cluster stops. They apply shortly after a pod's address is known. */
  enforceNetworkPolicies(): void;
  /** Stops enforcing NetworkPolicies, like a network plugin that ignores them. Rejects on kind. */
  ignoreNetworkPolicies(): Promise<void>;
  /** Deletes the cluster with everything in it. */
  stop(): Promise<void>;
  /** Shell commands that a developer can use to access the cluster with kubectl or helm, and to delete it. */
  readonly command: string;
  readonly end: string;
}
