// What a sidecar and a relay say beyond a plain CONNECT. The request carries a bearer token in Proxy-Authorization.

/** The response header that gives the code of the relay's connection error, such as ECONNREFUSED. */
export const ERROR_HEADER = 'flyball-error';

/** The statuses with which a relay declines a tunnel. */
export const RELAY_STATUS = { closedAddress: 403, badToken: 407, unreachable: 502 } as const;
