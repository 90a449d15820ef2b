// The types of a pod's raw JSON, derived from those of the Kubernetes client.

import type * as k8s from '@kubernetes/client-node';
import type { Quantities } from './quantity.ts';

/**
 * A Kubernetes client model as read-only JSON, in which times are strings. An optional list or map may also be `Empty`,
 * because a manifest key without a value is null.
 */
export type Json<Model, Empty = never> = Model extends Date
  ? string
  : Model extends readonly (infer Item)[]
    ? readonly Json<Item, Empty>[]
    : {
        readonly [Key in keyof Model]:
          | (Key extends 'requests' | 'limits' ? Quantities : Json<Model[Key], Empty>)
          | (undefined extends Model[Key] ? (Model[Key] extends object | undefined ? Empty : never) : never);
      };

/** A pod or pod template. */
export type Pod = Json<{ metadata?: PodMetadata; spec: k8s.V1PodSpec }, null>;
export type PodMetadata = Omit<k8s.V1ObjectMeta, 'ownerReferences'> & { ownerReferences?: PodOwner[] };

/** An owner reference without a uid, which a template's owner does not have yet. */
export type PodOwner = Pick<k8s.V1OwnerReference, 'kind' | 'name' | 'controller'>;
export type PodSpec = Json<k8s.V1PodSpec, null>;
export type Volume = Json<k8s.V1Volume, null>;
export type VolumeMount = Json<k8s.V1VolumeMount, null>;
export type Resources = Json<k8s.V1ResourceRequirements, null>;
export type Container = Json<k8s.V1Container, null>;
export type EnvVariable = Json<k8s.V1EnvVar, null>;
export type EnvSource = Json<k8s.V1EnvFromSource, null>;

/** A pod's init containers, followed by its containers. */
export function containersOf({ initContainers, containers }: PodSpec): Container[] {
  return [...(initContainers ?? []), ...containers];
}

/** The last path segment of a container's image, without its tag or digest. */
export function imageNameOf({ image }: Partial<Container>): string {
  return image?.split('/').at(-1)?.split(/[:@]/)[0] ?? '';
}
