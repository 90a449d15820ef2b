# A pod whose agent may send signals to its sidecar.
apiVersion: v1
kind: Pod
metadata: {name: frozen, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  shareProcessNamespace: true
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
    securityContext: {runAsUser: 0}
