// The options and the result of starting capture.

import type { HostObserver } from './host-sighting.ts';

/** A server certificate in PEM, and the hosts that it is valid for. */
export type ServerCertificate = { readonly names: readonly string[]; readonly cert: string };

/** PEM-encoded certificates. All `servers` share `key`. */
export type CaptureCertificates = {
  readonly ca: string;
  readonly servers: readonly ServerCertificate[];
  readonly key: string;
};

/** Options for capturing calls that ignore the base URLs. See docs/explanation/capture.md#capture. */
export type CaptureOptions = {
  readonly mode: 'hooks' | 'all';
  /** Resolves to the certificates for these hosts. A host without a certificate is not captured. */
  certify(names: readonly string[]): Promise<CaptureCertificates>;
  /**
   * Whether the Go program that connects from this local port cannot trust the certificates. Its connection is then
   * tunnelled, and reported as a bypass. Must not reject.
   */
  readonly isOldGoClient?: ((port: number) => Promise<boolean>) | undefined;
  /** Receives the connections and requests that are not governed. */
  readonly observer?: HostObserver | undefined;
};

/** Where the hooks redirect the connections to one tool server, so that the sidecar knows their destination. */
export type ToolListener = {
  /** Each `HOST:PORT` of the server. */
  readonly addresses: readonly string[];
  /** Whether TLS to the server is intercepted. */
  readonly isSecure: boolean;
  /** The loopback address to which the server's name resolves in Python. */
  readonly placeholder: string;
  readonly host: string;
  readonly port: number;
};

/** The settings that redirect an agent's connections to the sidecar. */
export type Captured = {
  readonly mode: CaptureOptions['mode'];
  readonly port: number;
  /** The PEM-encoded CA certificate. */
  readonly ca: string;
  /** The DNS names and IP addresses for which TLS is intercepted. A name may begin with `*.`. */
  readonly names: readonly string[];
  /** Each `HOST:PORT` whose connections are redirected: to its entry in `tools` if it has one, or else to `port`. */
  readonly addresses: readonly string[];
  readonly tools: readonly ToolListener[];
  /** Whether the `gemini` upstream points to Google's default host. */
  readonly isGeminiUsual: boolean;
};
