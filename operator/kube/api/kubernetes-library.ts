// The parts of @kubernetes/client-node that Flyball uses at runtime. The library is large, so it is bundled as a
// separate file, which only an operator loads. Its types may be imported anywhere with `import type`.

export {
  createConfiguration,
  KubeConfig,
  KubernetesObjectApi,
  PatchStrategy,
  RequestContext,
  ServerConfiguration,
} from '@kubernetes/client-node';
export { ObjectSerializer } from '@kubernetes/client-node/dist/serializer.js';
