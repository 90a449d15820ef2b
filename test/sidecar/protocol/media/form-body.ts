// Bodies of multipart/form-data, written by hand so that a test knows their bytes.

export const FORM_TYPE = 'multipart/form-data; boundary=b';

/** A name may be repeated. */
export function toFormBody(fields: readonly (readonly [name: string, value: string])[]): string {
  const parts = fields.map(
    ([name, value]) => `--b\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  );
  return `${parts.join('')}--b--\r\n`;
}
