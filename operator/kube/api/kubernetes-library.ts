// All that we run of @kubernetes/client-node. It is large, so only an operator loads it, and the image holds this file as a bundle of its
// own (scripts/image/app-layer.ts). Its types may be imported from anywhere with `import type`.

export {
  createConfiguration,
  KubeConfig,
  KubernetesObjectApi,
  PatchStrategy,
  RequestContext,
  ServerConfiguration,
} from '@kubernetes/client-node';
export { ObjectSerializer } from '@kubernetes/client-node/dist/serializer.js';
