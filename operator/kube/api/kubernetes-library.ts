// The parts of @kubernetes/client-node that Flyball runs. The library is large, so it is a separate file of the bundle
// that only an operator loads. Its types may be imported from anywhere with `import type`.

export {
  createConfiguration,
  KubeConfig,
  KubernetesObjectApi,
  PatchStrategy,
  RequestContext,
  ServerConfiguration,
} from '@kubernetes/client-node';
export { ObjectSerializer } from '@kubernetes/client-node/dist/serializer.js';
