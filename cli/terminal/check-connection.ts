// The advice that follows a failed connection to an upstream.

export const CHECK_CONNECTION = 'To check the connection, run flyball doctor --connect';
