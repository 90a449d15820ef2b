// The fields of a pod that injection reads from its raw JSON.

import type { LabelSet } from '../../core/policy/value/selector.ts';
import type { Quantities } from './quantity.ts';

/** A pod, or the template of pods. It may hold any other field, and none of them is changed. */
export type Pod = {
  readonly metadata?: {
    readonly name?: string;
    readonly generateName?: string;
    readonly labels?: LabelSet | null;
    readonly annotations?: LabelSet | null;
    readonly ownerReferences?: readonly PodOwner[] | null;
  } | null;
  readonly spec: PodSpec;
};

/** An entry of `metadata.ownerReferences`. */
export type PodOwner = { readonly kind: string; readonly name: string; readonly controller?: boolean };

export type PodSpec = {
  readonly hostNetwork?: boolean;
  readonly hostPID?: boolean;
  readonly shareProcessNamespace?: boolean;
  /** For all containers together. */
  readonly resources?: Resources | null;
  readonly os?: { readonly name: string } | null;
  readonly containers: readonly Container[];
  readonly initContainers?: readonly Container[] | null;
  readonly volumes?: readonly Volume[] | null;
};

export type Volume = {
  readonly name: string;
  readonly configMap?: unknown;
  readonly secret?: (SecretItems & { readonly secretName?: string }) | null;
  readonly projected?: {
    readonly sources?:
      | readonly { readonly secret?: (SecretItems & { readonly name?: string }) | null }[]
      | null;
  } | null;
};

/** The entries of a Secret that a volume mounts; all entries if `items` is absent. */
type SecretItems = { readonly items?: readonly { readonly key: string }[] | null };

export type VolumeMount = {
  readonly name: string;
  readonly mountPath: string;
  readonly readOnly?: boolean;
  readonly subPath?: string | null;
  readonly subPathExpr?: string | null;
};

export type Resources = { readonly requests?: Quantities | null; readonly limits?: Quantities | null };

export type Container = {
  readonly name: string;
  readonly image?: string;
  readonly restartPolicy?: string;
  readonly resources?: Resources | null;
  readonly command?: readonly string[] | null;
  readonly args?: readonly string[] | null;
  readonly env?: readonly EnvVariable[] | null;
  readonly envFrom?: readonly EnvSource[] | null;
  readonly volumeMounts?: readonly VolumeMount[] | null;
};

/** A variable that has its value here, or that refers to it. */
export type EnvVariable = {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: unknown;
};

/** All keys of a ConfigMap or of a Secret as variables. */
export type EnvSource = {
  readonly prefix?: string;
  readonly configMapRef?: { readonly name: string; readonly optional?: boolean };
  readonly secretRef?: { readonly name: string; readonly optional?: boolean };
};
