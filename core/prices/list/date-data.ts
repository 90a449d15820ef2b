// Written by `make prices`.

export const LIST_DATE = '2026-12-27';
