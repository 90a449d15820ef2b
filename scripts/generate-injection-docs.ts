// Writes docs/injection.md from the table of labels and annotations: node scripts/generate-injection-docs.ts

import { writeFileSync } from 'node:fs';
import { POD_KEYS, type PodKey } from '../operator/inject/pod-keys.ts';
import { describeWay, SETTINGS_IN_CLUSTER } from './settings-in-cluster.ts';

const KEYS = Object.values<PodKey>(POD_KEYS);

const PAGE = `# Sidecars in pods

A pod of a labelled namespace gets the sidecar when it is created. Nothing in the agent changes.

\`\`\`sh
kubectl label namespace agents flyball.dev/inject=enabled
kubectl -n agents rollout restart deployment        # pods that run already
\`\`\`

\`kubectl flyball inject -f agent.yaml | kubectl apply -f -\` does the same to workloads before they are applied, with the same code
([kubectl flyball](kubectl.md)).

## What a pod can say

Of a Deployment, StatefulSet or Job these keys belong in \`spec.template.metadata\`.

| key | what it is | form | without it | what it does |
|---|---|---|---|---|
${KEYS.map(({ key, kind, parser, otherwise, doc }) => `| \`${key}\` | ${kind} | \`${parser.form.replaceAll('|', '\\|')}\` | ${otherwise} | ${doc} |`).join('\n')}

${[...new Map(KEYS.map(({ parser }) => [parser.form, parser.hint]))].map(([form, hint]) => `- \`${form}\`: ${hint}`).join('\n')}

A pod with a value that is not valid is refused, with the reason. A key that begins with \`flyball.dev/\` and means nothing draws a warning.

## What changes

- The first init container is \`flyball\`, a native sidecar: it runs before the pod's own init containers and ends after its
  containers, in Jobs too. It needs no rights: the restricted Pod Security Standard admits it.
- Every container finds it by \`OPENAI_BASE_URL\`, \`OPENAI_API_BASE\`, \`ANTHROPIC_BASE_URL\`, \`GOOGLE_GEMINI_BASE_URL\`,
  \`FLYBALL_URL\` and \`FLYBALL_GRPC\`. \`NO_PROXY\` and \`no_proxy\` get the addresses of the pod itself. \`FLYBALL_RUN\` is the name of the pod, which
  stands in these URLs as the [id of the run](sessions.md#what-a-session-is). No other variable changes, but for [keys that the sidecar holds](provider-keys.md).
- The sidecar has a token for the control plane alone. No other container can read it, unless the pod has \`shareProcessNamespace\` or
  \`hostPID\`: a warning says so.
- The volume \`flyball-state\`, an \`emptyDir\` that the sidecar alone mounts, holds its policies.

Pods start without a control plane. Until policies have come, every model and tool call is refused and the pod is not ready. A sidecar that
is started again in the same pod, alone or with its node, [begins with the policies that it had](distributed.md#when-a-sidecar-starts-again).

\`kubectl drain\` asks for \`--delete-emptydir-data\` where pods have an \`emptyDir\`. The cluster autoscaler removes their nodes as before: the
annotation \`cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes\` names the volume.

## Calls go where they went before

A base URL that a container has already stays the address that its calls go to, each container its own. It may stand in \`env\`, in a
ConfigMap or in a Secret: the sidecar gets the same reference, to that one key. It uses the proxy that the containers used; where they
differ, that of the first.

What cannot be known is not governed, and a warning says so: a base URL that is made of other variables (\`http://$(HOST)/v1\`) or that
has a query or a password. Say the address in \`flyball.dev/upstreams\`, for example \`openai=http://gateway:4000/v1\`; it is then that of
all containers of the pod. A proxy that is made of other variables must come whole from a Secret.

What nobody can see from outside:

- A base URL that the image sets (\`ENV\` in its Dockerfile). Give it as \`env\`, too, or calls go to the provider instead.
- An agent whose code sets the address itself, or a container that another webhook adds later, does not use the sidecar.

## Private CAs

The sidecar speaks TLS to upstreams in place of the agent, so it must trust what the agent trusted. Beside the public CAs it takes over:

- What \`NODE_EXTRA_CA_CERTS\`, \`SSL_CERT_FILE\`, \`SSL_CERT_DIR\`, \`REQUESTS_CA_BUNDLE\` and \`CURL_CA_BUNDLE\` name, where the path stands in \`env\`
  and lies in a volume. The sidecar mounts that volume read-only.
- Volumes that are mounted at or below \`/etc/ssl/certs\`, \`/etc/pki/tls/certs\` or \`/etc/pki/ca-trust/extracted/pem\`.

The files must be readable for the user of the sidecar: for all users, or by \`fsGroup\`. They are read again when they change, so a CA can be
rotated, or written by an init container. They count for the upstreams and the proxy of the whole pod, never for the control plane.

The sidecar cannot see a file in the agent's image, nor a path that comes from a ConfigMap or a Secret. Calls then get 502, "The certificate
of the upstream is not trusted here". Where \`env\` shows such a variable, a warning says so when the pod is created. Put the certificates into
a ConfigMap, and name it:

\`\`\`sh
kubectl create configmap company-ca -n agents --from-file=ca.crt=CA_FILE
kubectl patch deployment code-review -n agents \\
  -p '{"spec": {"template": {"metadata": {"annotations": {"flyball.dev/upstream-ca": "company-ca"}}}}}'
kubectl rollout status deployment code-review -n agents
\`\`\`

The pod starts without the ConfigMap, too, and the log of the sidecar says that no certificate can be read.

## Prices and user keys

A pod that chose its own prices could make its calls free, and with its own user keys it could be any user. So these are values of the chart,
for the whole cluster. The control plane sends them to every sidecar, also to those that run.

\`\`\`sh
helm upgrade flyball helm/flyball --namespace flyball --reuse-values --wait --set-file sidecar.prices=PRICES_FILE
\`\`\`

| value | as the flag |
|---|---|
| \`sidecar.prices\`, \`sidecar.unpricedModels\` | \`--prices\`, \`--unpriced-models\`: [prices](prices.md) |
| \`sidecar.userKeys\`, \`userIssuer\`, \`userAudience\`, \`userClaim\`, \`userTokenHeader\` | \`--user-keys\` and the others: [verified users](identity.md#verified-users) |

\`prices\` and \`userKeys\` hold the text of the file, at most 127 KiB together. With a value that is not valid the new replica does not start,
and its log says why. The replicas that run go on with the old values.

## The decision log

With this annotation the sidecar prints each decision and each settlement as a JSON line, for \`kubectl logs -c flyball\` and your log store.
The lines name users, sessions and tools, never prompts, arguments or keys.

\`\`\`sh
kubectl patch deployment code-review -n agents \\
  -p '{"spec": {"template": {"metadata": {"annotations": {"flyball.dev/decision-log": "true"}}}}}'
kubectl rollout status deployment code-review -n agents
\`\`\`

### Limits from the decision log

Once the agents have worked, this prints a policy with limits to start with:

\`\`\`sh
kubectl flyball suggest -n agents
\`\`\`

A node keeps the newest 10 MiB of a log by default, and nothing of a pod that is gone. For a longer time, export the lines from your log
store and give them to \`flyball suggest\`.

## Every setting of a sidecar

What [a sidecar can be told](settings.md), and how in a cluster.

| setting | in a cluster |
|---|---|
${Object.entries(SETTINGS_IN_CLUSTER)
  .map(([name, way]) => `| \`${name}\` | ${describeWay(way)} |`)
  .join('\n')}

## Who gets none

Pods with \`hostNetwork\`, whose ports would be those of the node; pods for Windows; static pods; pods of \`kube-system\`. A warning says it.
`;

writeFileSync(new URL('../docs/injection.md', import.meta.url), PAGE);
