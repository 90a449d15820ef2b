// An in-memory API server with resource versions, paginated lists, watches and fault injection.

import { Problem } from '../../../lib/runtime/problem.ts';
import type { WatchEvent } from '../../../operator/kube/api/api-client.ts';
import type { ApiRequest } from '../../../operator/kube/api/api-connection.ts';
import type { Resource } from '../../../operator/kube/api/resource.ts';

type Metadata = Readonly<Record<string, unknown>>;
type Logged = { readonly version: number; readonly collection: string; readonly event: WatchEvent };

/** How a watch ends, and after how many events. */
export type WatchEnd = { readonly after: number; readonly how: 'ends' | 'breaks' | 'gone' };

export class FakeApi {
  /** All requests except watches. */
  readonly requests: ApiRequest[] = [];
  /** Called before each response. Throw to make the request fail. */
  before: (request: ApiRequest) => void = () => undefined;
  /** How the next watches end. Later watches stay open. */
  readonly watchEnds: WatchEnd[] = [];
  #version = 1;
  readonly #resources = new Map<string, Resource>();
  readonly #log: Logged[] = [];
  readonly #pages = new Map<string, readonly Resource[]>();
  #wake: (() => void)[] = [];

  /** The resource at this path; undefined for none. */
  at(path: string): Resource | undefined {
    return this.#resources.get(path);
  }

  /** Everything in a collection. */
  in(collection: string): readonly Resource[] {
    return [...this.#resources].filter(([path]) => collectionOf(path) === collection).map(([, each]) => each);
  }

  /** Creates or updates the resource at `path`. */
  put(path: string, body: Resource): Resource {
    const before = this.#resources.get(path);
    const { metadata: old = {} } = (before ?? {}) as { readonly metadata?: Metadata };
    const [, namespace] = /\/namespaces\/([^/]+)\//.exec(path) ?? [];
    const isSame = JSON.stringify(before?.spec) === JSON.stringify(body.spec);
    const version = ++this.#version;
    const resource = {
      ...body,
      metadata: {
        ...(body.metadata as Metadata),
        name: path.split('/').at(-1),
        ...(namespace !== undefined && { namespace }),
        uid: old.uid ?? `uid-${version}`,
        generation: Number(old.generation ?? 0) + (before !== undefined && isSame ? 0 : 1),
        resourceVersion: String(version),
      },
    };
    this.#resources.set(path, resource);
    this.#tell(path, before === undefined ? 'ADDED' : 'MODIFIED', resource);
    return resource;
  }

  delete(path: string): void {
    const before = this.#resources.get(path);
    if (before === undefined) return;
    this.#resources.delete(path);
    const metadata = { ...(before.metadata as Metadata), resourceVersion: String(++this.#version) };
    this.#tell(path, 'DELETED', { ...before, metadata });
  }

  async send(request: ApiRequest): Promise<Resource> {
    this.requests.push(request);
    this.before(request);
    const { method, path, query = {}, body = {} } = request;
    const { name, resourceVersion } = (body.metadata ?? {}) as Metadata;
    const found = this.#resources.get(path);
    if (method === 'GET' && isCollection(path)) return this.#list(path, query);
    if (method === 'POST') {
      const to = `${path}/${name ?? `made-${this.#version}`}`;
      if (this.#resources.has(to)) throw new Problem('CONFLICT', 'already exists');
      return this.put(to, body);
    }
    if (found === undefined) throw new Problem('NOT_FOUND', `${path} not found`);
    if (method === 'GET') return found;
    if (resourceVersion !== (found.metadata as Metadata).resourceVersion)
      throw new Problem('CONFLICT', 'the object has been modified');
    return this.put(path, body);
  }

  async apply(path: string, body: Resource): Promise<Resource> {
    const request = { method: 'PATCH', path, body } as const;
    this.requests.push(request);
    this.before(request);
    const at = path.replace(/\/status$/, '');
    const before = this.#resources.get(at);
    if (at !== path && before === undefined) throw new Problem('NOT_FOUND', `${at} not found`);
    const { resourceVersion } = (body.metadata ?? {}) as Metadata;
    if (
      resourceVersion !== undefined &&
      resourceVersion !== (before?.metadata as Metadata | undefined)?.resourceVersion
    )
      throw new Problem('CONFLICT', 'the object has been modified');
    return this.put(at, { ...before, ...body });
  }

  async *watch(
    collection: string,
    { resourceVersion }: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): AsyncGenerator<WatchEvent> {
    const end = this.watchEnds.shift();
    let version = Number(resourceVersion);
    for (let told = 0; !signal.aborted;) {
      if (told === end?.after) {
        if (end.how === 'breaks') throw new Error('socket hang up');
        if (end.how === 'gone') yield { type: 'ERROR', object: { reason: 'Expired', code: 410 } };
        return;
      }
      const next = this.#log.find((each) => each.collection === collection && each.version > version);
      if (next === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake.push(resolve);
          signal.addEventListener('abort', () => resolve(), { once: true });
        });
        continue;
      }
      version = next.version;
      told += 1;
      yield next.event;
    }
  }

  #list(collection: string, { limit, continue: token }: Readonly<Record<string, string>>): Resource {
    const items = token === undefined ? this.in(collection) : (this.#pages.get(token) ?? []);
    const size = limit === undefined ? items.length : Number(limit);
    const [resourceVersion = ''] = token?.split(' ') ?? [String(this.#version)];
    const next = `${resourceVersion} ${items.length - size}`;
    if (items.length > size) this.#pages.set(next, items.slice(size));
    const metadata = { resourceVersion, ...(items.length > size && { continue: next }) };
    return { metadata, items: items.slice(0, size) };
  }

  #tell(path: string, type: string, object: Resource): void {
    this.#log.push({ version: this.#version, collection: collectionOf(path), event: { type, object } });
    const woken = this.#wake;
    this.#wake = [];
    for (const wake of woken) wake();
  }
}

/** The collection path across all namespaces. */
function collectionOf(path: string): string {
  return path.replace(/\/namespaces\/[^/]+(?=\/[^/]+\/)/, '').replace(/\/[^/]+$/, '');
}

function isCollection(path: string): boolean {
  const steps = path.replace(/\/namespaces\/[^/]+(?=\/)/, '').split('/');
  return steps.length === (path.startsWith('/apis/') ? 5 : 4);
}
