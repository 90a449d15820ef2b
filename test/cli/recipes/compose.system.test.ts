// Runs the Compose recipe on a real Docker engine, which the test starts on its simulated laptop.

import { expect, it } from 'vitest';
import { scriptOf } from '../../../e2e/manual.ts';
import { START_DOCKER } from './docker.ts';
import { CHECKOUT, runOnLaptop } from './laptop.ts';

const BUILD_IMAGES = `(cd /run/laptop && ${CHECKOUT}/node_modules/node/bin/node ${CHECKOUT}/scripts/build-image.ts)
docker load -i /run/laptop/flyball.tar
printf 'FROM %s\\nCOPY agent.mjs /\\nENTRYPOINT ["node", "/agent.mjs"]\\n' "$(docker images --format '{{.Repository}}:{{.Tag}}')" > image/Dockerfile
docker build --quiet --tag my-agent image
`;

/** Each call costs about $0.04. */
const AGENT = `const messages = [{ role: 'user', content: 'Hello '.repeat(20000) }];
const response = await fetch(process.env.OPENAI_BASE_URL + '/chat/completions', {
  method: 'POST',
  headers: { authorization: 'Bearer ' + process.env.OPENAI_API_KEY, 'content-type': 'application/json' },
  body: JSON.stringify({ model: 'gpt-5', max_completion_tokens: 8, messages }),
});
console.log('agent', response.status, process.env.OPENAI_API_KEY);
`;

/** The mock provider runs as a third container. Health is checked often, because each start waits for the first check. */
const OVERRIDE = `services:
  flyball:
    environment: {OPENAI_BASE_URL: 'http://provider:9000/v1'}
    depends_on: {provider: {condition: service_healthy}}
    healthcheck: {interval: 1s}
  provider:
    image: my-agent
    entrypoint: [node, /mock.mjs, --port, '9000', --host, 0.0.0.0]
    volumes: ['${CHECKOUT}/dist/mock-provider.mjs:/mock.mjs:ro']
    healthcheck: {test: [CMD, node, -e, "fetch('http://127.0.0.1:9000')"], interval: 1s, retries: 60}
    stop_signal: SIGKILL
`;

it("an agent's container is governed, and its budget persists after the containers are removed", async () => {
  const { stdout } = await runOnLaptop(
    [
      START_DOCKER,
      BUILD_IMAGES,
      'cd project; export OPENAI_API_KEY=my-key',
      `export FLYBALL_CONFIRMATION=sha256:$(printf %s my-code | openssl sha256 -r | cut -c1-64)`,
      scriptOf('docs/guides/docker-compose.md#start-the-agent', {
        YOUR_IMAGE: 'my-agent',
        'usd 5': 'usd 0.04',
      }),
      'docker compose down; docker compose run --rm agent',
      'echo my-code | docker compose exec -T flyball flyball budget add daily-budget 1',
      'docker compose run --rm agent; docker compose down',
    ],
    { files: { 'image/agent.mjs': AGENT, 'project/compose.override.yaml': OVERRIDE } },
  );
  expect(stdout).toMatch(
    /agent 200 my-key\n.*daily-budget +all +\$0\.04 .*agent 429 .*was increased by 1\.00.*agent 200/s,
  );
});
