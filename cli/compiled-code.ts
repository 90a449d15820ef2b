// Half of the time until a sidecar answers would be that of compiling it.

import { join } from 'node:path';

/** The folder in the bundle where Node keeps its compiled code. The build fills it; it is found again when the bundle is moved. */
export const COMPILED_CODE = join(import.meta.dirname, 'compiled');
