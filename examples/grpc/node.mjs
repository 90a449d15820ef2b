// Limits a tool that is not an HTTP call: reserve before it runs, and settle afterwards. Node, with @grpc/grpc-js and
// @grpc/proto-loader.
// Run: flyball run --policies policies/ --grpc-port 15581 -- node examples/grpc/node.mjs
import grpc from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const protos = new URL('../../proto', import.meta.url).pathname;
const contracts = loadSync('flyball/v1/limits_service.proto', { includeDirs: [protos], enums: String });
const { LimitsService } = grpc.loadPackageDefinition(contracts).flyball.v1;
const limits = new LimitsService(process.env.FLYBALL_GRPC, grpc.credentials.createInsecure());
const ask = (method, request) =>
  new Promise((resolve, reject) =>
    limits[method](request, (error, answer) => (error ? reject(error) : resolve(answer))),
  );

async function governed(tool, work) {
  const call = { kind: 'CALL_KIND_TOOL', tool };
  const { reservationId } = await ask('Reserve', { call });
  let outcome = 'OUTCOME_FAILED';
  try {
    const result = await work();
    outcome = 'OUTCOME_COMPLETE';
    return result;
  } finally {
    await ask('Settle', { reservationId, outcome });
  }
}

for (const to of ['ann', 'ben', 'eve']) {
  await governed('send_email', async () => console.log(`sent to ${to}`)).catch((error) =>
    console.log(`not sent to ${to}: ${error.details}`),
  );
}
limits.close();
