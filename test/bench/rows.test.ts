import { expect, it } from 'vitest';
import { selectRows } from '../../bench/rows.ts';

const TLS = { name: 'tls', inputs: ['small', 'large'] };
const STDIO = { name: 'mcp_stdio', inputs: ['small', 'text', 'rows'] };
const ROWS = [TLS, { name: 'gateway', inputs: ['small'] }, STDIO];

it('selects every row by default', () => {
  expect(selectRows(ROWS, [])).toEqual(ROWS);
});

it('a word selects the inputs whose full name starts with it', () => {
  expect(selectRows(ROWS, ['mcp', 'tls_large'])).toEqual([{ ...TLS, inputs: ['large'] }, STDIO]);
});

it('rejects a word that selects nothing, and lists the rows', () => {
  expect(() => selectRows(ROWS, ['tls', 'grpc'])).toThrow(/"grpc".*tls_small tls_large gateway_small/);
});
