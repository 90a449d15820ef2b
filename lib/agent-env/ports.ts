// The default ports of a sidecar, which the programs beside it and the kubelet use.

/** Calls over HTTP. */
export const CALL_PORT = 15_580;
/** The gRPC API, if it is enabled. */
export const GRPC_PORT = 15_581;
/** Probes and metrics. */
export const HEALTH_PORT = 15_582;
/** Captured connections, in a pod that asks for that. */
export const CAPTURE_PORT = 15_583;
