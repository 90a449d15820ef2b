// Starts the mocks of the support service in a pod.

import { startMocks } from './mocks.ts';

const key = process.env.PAYMENTS_KEY ?? '';
const mocks = await startMocks({ host: '0.0.0.0', modelPort: 8080, paymentsPort: 8081, key });
process.once('SIGTERM', () => void mocks.close());
