// Single requests to the API server, through @kubernetes/client-node. Objects are sent and received as plain JSON,
// because the library's models drop every field that they do not know.

import type { Configuration, KubernetesObject, ResponseContext } from '@kubernetes/client-node';
import type { Dispatcher } from 'undici';
import type { ApiAddress } from './api-address.ts';
import {
  createConfiguration,
  KubernetesObjectApi,
  ObjectSerializer,
  PatchStrategy,
  type RequestContext,
  ServerConfiguration,
} from './kubernetes-library.ts';
import type { Resource } from './resource.ts';
import { SharedKubeConfig } from './shared-kube-config.ts';

/** A response of any status. Its body must be read. */
export type ApiResponse<Body> = {
  readonly status: number;
  readonly retryAfter: string | undefined;
  readonly body: Body & { text(): Promise<string> };
};

export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** The path of the resource or collection, such as `/api/v1/pods`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly body?: Resource;
  /** Makes a PATCH a strategic merge patch instead of a server-side apply. */
  readonly isMerge?: boolean;
  /** Makes a list return only the metadata of its items. */
  readonly isMetadataOnly?: boolean;
};

/**
 * A connection to the API server.
 *
 * @throws From any request: a Problem if login fails, or the underlying network error.
 */
export class ApiConnection {
  readonly config: SharedKubeConfig;
  readonly #configuration: Configuration;

  private constructor(config: SharedKubeConfig) {
    this.config = config;
    const baseServer = new ServerConfiguration(config.server, {});
    this.#configuration = createConfiguration({ baseServer, authMethods: { default: config } });
  }

  /**
   * Loads the credentials and creates the connection.
   *
   * @throws The same errors as `SharedKubeConfig.open`.
   */
  static async open(address: ApiAddress): Promise<ApiConnection> {
    return new ApiConnection(await SharedKubeConfig.open(address));
  }

  async send(request: ApiRequest): Promise<ApiResponse<unknown>> {
    const response = await new PathObjectApi(this.#configuration, request).send();
    return {
      status: response.httpStatusCode,
      retryAfter: response.headers['retry-after'],
      body: response.body,
    };
  }

  /**
   * Sends a GET and returns the body as a stream, using the same Agent as other requests. Fails after `silenceMs`
   * without data.
   */
  async stream(
    { path, query = {} }: ApiRequest,
    silenceMs: number,
    signal: AbortSignal,
  ): Promise<ApiResponse<Dispatcher.ResponseData['body']>> {
    const context = this.#configuration.baseServer.makeRequestContext(path, 'GET');
    await this.config.applySecurityAuthentication(context);
    const { origin, pathname } = new URL(context.getUrl());
    // The cast is safe: SharedKubeConfig sets an Agent on every request.
    const agent = context.getDispatcher() as Dispatcher;
    const { statusCode, headers, body } = await agent.request({
      origin,
      path: pathname,
      query,
      method: 'GET',
      bodyTimeout: silenceMs,
      signal,
      headers: { ...context.getHeaders(), accept: 'application/json' },
    });
    return { status: statusCode, retryAfter: headers['retry-after']?.toString(), body };
  }
}

const METADATA_LIST = 'application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1';

/** A placeholder object for `read` and `delete`, which locate the resource by an explicit path here. */
const AT_PATH = { apiVersion: 'v1', kind: '', metadata: { name: '' } };

/**
 * Adapts the library's object API for one request. It uses an explicit path instead of discovery, so it can also reach
 * `/status` and collections.
 */
class PathObjectApi extends KubernetesObjectApi {
  readonly #request: ApiRequest;

  constructor(configuration: Configuration, request: ApiRequest) {
    super(configuration);
    this.#request = request;
  }

  send(): Promise<ResponseContext> {
    return this.#call() as Promise<ResponseContext>; // The cast is safe: `processResponse` returns the raw response.
  }

  #call(): Promise<unknown> {
    const { method, body = {}, isMerge } = this.#request;
    const strategy = isMerge ? PatchStrategy.StrategicMergePatch : PatchStrategy.ServerSideApply;
    keepFields(body);
    switch (method) {
      case 'GET':
        return this.read(AT_PATH);
      case 'DELETE':
        return this.delete(AT_PATH);
      case 'POST':
        return this.create(body);
      case 'PUT':
        return this.replace(body);
      case 'PATCH':
        return this.patch(body, undefined, undefined, undefined, undefined, strategy);
    }
  }

  protected override async specUriPath(): Promise<string> {
    return this.#request.path;
  }

  protected override requestPromise<T extends KubernetesObject>(context: RequestContext): Promise<T> {
    const { method, query = {}, body, isMetadataOnly } = this.#request;
    if (isMetadataOnly) context.setHeaderParam('Accept', METADATA_LIST);
    for (const [name, value] of Object.entries(query)) context.setQueryParam(name, value);
    if (method === 'DELETE' && body !== undefined) {
      context.setHeaderParam('content-type', 'application/json');
      context.setBody(JSON.stringify(body));
    }
    return super.requestPromise(context);
  }

  /** Returns the raw response instead of a deserialized model. */
  protected override async processResponse<T>(response: ResponseContext): Promise<T> {
    return response as T;
  }
}

const UNCHANGED = { serialize: (data: unknown) => data, deserialize: (data: unknown) => data };
const keptKinds = new Set<string>();

/** Makes the library send objects of this kind as they are. */
function keepFields({ apiVersion, kind }: Resource): void {
  if (typeof apiVersion !== 'string' || typeof kind !== 'string' || keptKinds.has(`${apiVersion} ${kind}`))
    return;
  keptKinds.add(`${apiVersion} ${kind}`);
  const [version = '', group = ''] = apiVersion.split('/').reverse();
  ObjectSerializer.registerModel({ group, version, kind }, UNCHANGED);
}
