# A pod whose sidecar the test suspends.
apiVersion: v1
kind: Pod
metadata: {name: frozen, namespace: agents}
spec:
  terminationGracePeriodSeconds: 0
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => {}, 1e6)']
