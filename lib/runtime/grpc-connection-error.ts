// Extracts the cause from the verbose connection errors of grpc-js.

const WRAPPED =
  /No connection established\. Last error: (?:Error: )?(.*?)(?: \([\d:.TZ-]+\))?\. Resolution note: .*$/s;

/** The cause of a connection error, such as `connect ECONNREFUSED 127.0.0.1:2379`. Other messages stay unchanged. */
export function toConnectionError(message: string): string {
  return WRAPPED.exec(message)?.[1] ?? message;
}
