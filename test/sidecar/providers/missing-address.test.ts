// The error for a call to a provider whose address is not configured.

import { expect, it, onTestFinished } from 'vitest';
import { sendCall } from '../../send-call.ts';
import { policyOf, startGoverned } from '../governed.ts';

it.each(['vllm', 'azure', 'bedrock', 'ollama'])(
  'a call to %s without a configured address is denied with the flag that sets one',
  async (name) => {
    const governed = await startGoverned({
      policies: policyOf(['{name: slots, unit: Concurrency, max: 1}']),
      settings: { upstreams: new Map([['ollama', new URL('http://127.0.0.1:9')]]) },
    });
    onTestFinished(() => governed.close());
    const response = await sendCall(`${governed.url}/${name}/v1/chat/completions`, '{}');
    expect(await response.text()).toContain(`--upstream ${name}=${name}+URL`);
  },
);
