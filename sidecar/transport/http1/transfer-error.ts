// The error of a transfer that fails without a socket error.

type TransferErrorCode =
  'CONNECT_TIMEOUT' | 'RESPONSE_TIMEOUT' | 'MALFORMED_RESPONSE' | 'HEAD_TOO_LARGE' | 'CONNECTION_CLOSED';

/** A transfer failure. Like socket errors, it has a `code`. */
export class TransferError extends Error {
  readonly code: TransferErrorCode;

  constructor(code: TransferErrorCode) {
    super(code);
    this.code = code;
  }
}
