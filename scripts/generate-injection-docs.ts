// Writes docs/injection.md from the table of labels and annotations: node scripts/generate-injection-docs.ts

import { writeFileSync } from 'node:fs';
import { POD_KEYS, type PodKey } from '../operator/inject/pod-keys.ts';
import { describeWay, SETTINGS_IN_CLUSTER } from './settings-in-cluster.ts';

const KEYS = Object.values<PodKey>(POD_KEYS);

const PAGE = `# Sidecars in pods

A pod in a labelled namespace gets the sidecar when it is created. The agent needs no change.

\`\`\`sh
kubectl label namespace agents flyball.dev/inject=enabled
kubectl -n agents rollout restart deployment        # pods that run already
\`\`\`

\`kubectl flyball inject -f agent.yaml | kubectl apply -f -\` injects workloads before they are applied, with the same
code ([kubectl flyball](kubectl.md)).

## What a pod can say

In a Deployment, StatefulSet or Job, put these keys in \`spec.template.metadata\`.

| key | kind | form | default | meaning |
|---|---|---|---|---|
${KEYS.map(({ key, kind, parser, otherwise, doc }) => `| \`${key}\` | ${kind} | \`${parser.form.replaceAll('|', '\\|')}\` | ${otherwise} | ${doc} |`).join('\n')}

${[...new Map(KEYS.map(({ parser }) => [parser.form, parser.hint]))].map(([form, hint]) => `- \`${form}\`: ${hint}`).join('\n')}

A pod with an invalid value is rejected, with the reason. An unknown annotation under \`flyball.dev/\` causes a warning.

## What changes

- The first init container is \`flyball\`, a native sidecar. It starts before the pod's own init containers and stops
  after its containers, in Jobs too. It needs no privileges, and meets the restricted Pod Security Standard.
- Every container finds the sidecar by \`OPENAI_BASE_URL\`, \`OPENAI_API_BASE\`, \`ANTHROPIC_BASE_URL\`,
  \`GOOGLE_GEMINI_BASE_URL\`, \`FLYBALL_URL\` and \`FLYBALL_GRPC\`. The loopback addresses are added to \`NO_PROXY\` and
  \`no_proxy\`.
- \`FLYBALL_RUN\` is the name of the pod. The URLs above contain it as the [id of the run](sessions.md#what-a-session-is).
  No other variable changes, except [keys that the sidecar holds](provider-keys.md) and those of [capture](capture.md#in-a-pod).
- The sidecar has a token that is valid only for the control plane. No other container can read it, unless the pod
  has \`shareProcessNamespace\` or \`hostPID\`. Those cause a warning.
- The volume \`flyball-state\` holds the sidecar's policies. It is an \`emptyDir\` that only the sidecar mounts.

Pods start without a control plane. Until policies arrive, every model and tool call is denied and the pod is not
ready. A sidecar that restarts in the same pod, alone or with its node,
[begins with the policies that it had](distributed.md#when-a-sidecar-starts-again).

\`kubectl drain\` requires \`--delete-emptydir-data\` for pods with an \`emptyDir\`. The cluster autoscaler removes their
nodes as before, because the annotation \`cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes\` names the volume.

## Calls go where they went before

If a container already has a base URL, the sidecar forwards that container's calls to it. The URL may be in \`env\`, in
a ConfigMap or in a Secret: the sidecar gets a reference to that one key. The sidecar also uses the containers' proxy,
or that of the first container if they differ.

Injection cannot resolve a base URL that is made of other variables (\`http://$(HOST)/v1\`), or that has a query or a
password. Calls to it are not governed, and a warning says so. Set the address in \`flyball.dev/upstreams\`, for example
\`openai=http://gateway:4000/v1\`. It then applies to all containers of the pod. If a proxy address is made of other
variables, take the whole address from a Secret instead.

Injection cannot detect these cases:

- The image sets a base URL (\`ENV\` in its Dockerfile). Set it in \`env\` too, or calls go to the provider instead.
- The agent's code sets the address itself. Its calls bypass the sidecar, unless they are [captured](capture.md#in-a-pod).
- Another webhook adds a container later. Its calls bypass the sidecar.

## Private CAs

The sidecar makes the agent's TLS connections to upstreams, so it must trust the CAs that the agent trusted. In
addition to the public CAs, it trusts:

- The files that \`NODE_EXTRA_CA_CERTS\`, \`SSL_CERT_FILE\`, \`SSL_CERT_DIR\`, \`REQUESTS_CA_BUNDLE\` and \`CURL_CA_BUNDLE\`
  name, if the path is written in \`env\` and is in a volume. The sidecar mounts that volume read-only.
- Volumes that are mounted at or below \`/etc/ssl/certs\`, \`/etc/pki/tls/certs\` or \`/etc/pki/ca-trust/extracted/pem\`.

The sidecar's user must be able to read the files: make them world-readable, or use \`fsGroup\`. They are read again
when they change, so a CA can be rotated, or written by an init container. They apply to the upstreams and the proxy
of the whole pod, never to the control plane.

The sidecar cannot see a file in the agent's image, or a path that comes from a ConfigMap or a Secret. Calls then get
502, "The certificate of the upstream is not trusted here". If \`env\` has such a variable, creating the pod shows a
warning. Put the certificates into a ConfigMap, and name it in the annotation:

\`\`\`sh
kubectl create configmap company-ca -n agents --from-file=ca.crt=CA_FILE
kubectl patch deployment code-review -n agents \\
  -p '{"spec": {"template": {"metadata": {"annotations": {"flyball.dev/upstream-ca": "company-ca"}}}}}'
kubectl rollout status deployment code-review -n agents
\`\`\`

The pod also starts without the ConfigMap. The sidecar then logs that no certificate can be read.

## Prices and user keys

A pod that chose its own prices could make its calls free. With its own user keys it could pose as any user. So both
are values of the chart, for the whole cluster. The control plane sends them to every sidecar, running ones included.

\`\`\`sh
helm upgrade flyball helm/flyball --namespace flyball --reuse-values --wait --set-file sidecar.prices=PRICES_FILE
\`\`\`

| value | equivalent flag |
|---|---|
| \`sidecar.prices\`, \`sidecar.unpricedModels\` | \`--prices\`, \`--unpriced-models\`: [prices](prices.md) |
| \`sidecar.userKeys\`, \`userIssuer\`, \`userAudience\`, \`userClaim\`, \`userTokenHeader\` | \`--user-keys\` and the others: [verified users](identity.md#verified-users) |

\`prices\` and \`userKeys\` hold the text of the file, at most 127 KiB together. With an invalid value the new replica
does not start, and logs why. The running replicas keep the old values.

## The decision log

With this annotation the sidecar prints each decision and each settlement as a JSON line, for
\`kubectl logs -c flyball\` and your log store. The lines name users, sessions and tools, never prompts, arguments or
keys.

\`\`\`sh
kubectl patch deployment code-review -n agents \\
  -p '{"spec": {"template": {"metadata": {"annotations": {"flyball.dev/decision-log": "true"}}}}}'
kubectl rollout status deployment code-review -n agents
\`\`\`

### Limits from the decision log

After the agents have run for a while, this command prints a policy with initial limits:

\`\`\`sh
kubectl flyball suggest -n agents
\`\`\`

A node keeps the newest 10 MiB of a log by default, and nothing of a deleted pod. For a longer time, export the lines
from your log
store and give them to \`flyball suggest\`.

## Every setting of a sidecar

How to set each [setting of a sidecar](settings.md) in a cluster.

| setting | in a cluster |
|---|---|
${Object.entries(SETTINGS_IN_CLUSTER)
  .map(([name, way]) => `| \`${name}\` | ${describeWay(way)} |`)
  .join('\n')}

## Who gets none

These pods get no sidecar, and a warning says so:

- pods with \`hostNetwork\`, whose ports would be those of the node
- Windows pods
- static pods
- pods in \`kube-system\`
`;

writeFileSync(new URL('../docs/injection.md', import.meta.url), PAGE);
