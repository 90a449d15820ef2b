// Builds multipart/form-data bodies manually, so that tests control their exact bytes.

export const FORM_TYPE = 'multipart/form-data; boundary=b';

/** Builds a form body. Field names may be repeated. */
export function toFormBody(fields: readonly (readonly [name: string, value: string])[]): string {
  const parts = fields.map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  );
  return `${parts.join('')}--b--\r\n`;
}
