// The default sidecar ports, used by agents and the kubelet.

/** The port for HTTP calls. */
export const CALL_PORT = 15_580;
/** The gRPC API, if it is enabled. */
export const GRPC_PORT = 15_581;
/** Probes and metrics. */
export const HEALTH_PORT = 15_582;
/** The port for captured connections, in pods that enable capture. */
export const CAPTURE_PORT = 15_583;
