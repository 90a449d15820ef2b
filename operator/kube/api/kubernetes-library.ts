// All that we run of @kubernetes/client-node. It is large, so only an operator loads it, and the bundle holds it as a file of its
// own. Its types may be imported from anywhere with `import type`.

export {
  createConfiguration,
  KubeConfig,
  KubernetesObjectApi,
  PatchStrategy,
  RequestContext,
  ServerConfiguration,
} from '@kubernetes/client-node';
export { ObjectSerializer } from '@kubernetes/client-node/dist/serializer.js';
