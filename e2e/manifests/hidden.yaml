# An agent as OpenClaw's operator runs it: it may use DNS and HTTPS, and nothing else.
apiVersion: v1
kind: Namespace
metadata: {name: claw, labels: {flyball.dev/inject: enabled}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: claw, namespace: claw}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: claw, namespace: claw}
spec:
  podSelector: {matchLabels: {app.kubernetes.io/name: openclaw}}
  policyTypes: [Ingress, Egress]
  egress:
  - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
  - ports: [{port: 443}]
---
apiVersion: v1
kind: Pod
metadata: {name: claw, namespace: claw, labels: {app.kubernetes.io/name: openclaw}}
spec:
  serviceAccountName: claw
  terminationGracePeriodSeconds: 0
  containers: [{name: openclaw, image: 'example.com/agent:1', command: [node, -e, 'setInterval(() => {}, 1e6)']}]
