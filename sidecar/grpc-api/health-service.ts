// The standard gRPC health service, for libraries and probes (grpc/health/v1/health.proto).

import { create } from '@bufbuild/protobuf';
import { status } from '@grpc/grpc-js';
import {
  type Health,
  type HealthCheckResponse,
  HealthCheckResponseSchema,
  HealthListResponseSchema,
  HealthCheckResponse_ServingStatus as Serving,
} from '../../proto/gen/grpc/health/v1/health_pb.ts';
import type { Handlers } from '../../wire/service-definition.ts';
import { toGrpcError } from './grpc-denial.ts';
import type { Watchers } from './watchers.ts';

/** The handlers for these services and for '', which means all of them. `isServing` is called for every response. */
export function createHealthService(
  services: readonly string[],
  isServing: () => boolean,
  watchers: Watchers,
): Handlers<typeof Health> {
  const known: ReadonlySet<string> = new Set(['', ...services]);
  const stateOf = (service: string): HealthCheckResponse => {
    const serving = isServing() ? Serving.SERVING : Serving.NOT_SERVING;
    return create(HealthCheckResponseSchema, {
      status: known.has(service) ? serving : Serving.SERVICE_UNKNOWN,
    });
  };
  return {
    check: ({ request }, reply) => {
      const service = request.message?.service ?? '';
      if (known.has(service)) reply(null, stateOf(service));
      else reply(toGrpcError(status.NOT_FOUND, 'There is no service of this name here.', 'SERVICE_UNKNOWN'));
    },
    list: (_rpc, reply) => {
      const statuses = Object.fromEntries([...known].map((name) => [name, stateOf(name)]));
      reply(null, create(HealthListResponseSchema, { statuses }));
    },
    watch: (stream) => {
      const service = stream.request.message?.service ?? '';
      watchers.add(HealthCheckResponseSchema, stream, () => stateOf(service));
    },
  };
}
