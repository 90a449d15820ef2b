// A Kubernetes cluster for tests. start-cluster.ts starts one.

/** A running cluster. Every PersistentVolumeClaim gets a volume. */
export interface Cluster {
  /**
   * Runs kubectl, helm or a shell with both against the cluster, with `input` as standard input. Resolves to the
   * output, and rejects with the error output.
   */
  run(program: 'kubectl' | 'helm' | 'sh', args: readonly string[], input?: string): Promise<string>;
  /** Runs a shell command on the first node, among the processes of its pods and of the control plane of Kubernetes. */
  onNode(command: string): Promise<string>;
  /** Loads an image archive onto every node. */
  load(archive: string): Promise<void>;
  /** Enforces NetworkPolicies until the cluster stops. They may take a second to apply to a new pod. */
  enforceNetworkPolicies(): Promise<void>;
  /** Deletes the cluster with everything in it. */
  stop(): Promise<void>;
  /** The shell commands for a person to reach the cluster with kubectl or helm, and to delete it. */
  readonly command: string;
  readonly end: string;
}
