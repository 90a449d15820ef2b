// `make e2e-up`: a cluster with Flyball and agents under a limit, for manual experiments. It runs until it is stopped.

import { Installation } from './installation.ts';

const NAME = process.env.FLYBALL_CLUSTER ?? 'flyball';

const flyball = await Installation.create(NAME).catch((error: Error) => {
  console.error(`make e2e-up: ${error.message}`);
  process.exit(1);
});
console.log('the cluster runs, and has a model provider; helm install flyball helm/flyball ...');
await flyball.install();
await flyball.startAgents();
await flyball.apply('policy.yaml');
console.log(`Flyball governs three agents in the namespace agents. Try:

  ${flyball.cluster.command} kubectl get frlp -A
  ${flyball.cluster.command} kubectl describe frlp code-review -n agents

To end it: ${flyball.cluster.end}`);
