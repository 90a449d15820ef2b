# DaemonSet node-agent: refused
#   with hostNetwork, the sidecar would listen on the node's ports: remove hostNetwork, or label the pod flyball.dev/inject=disabled to run it without limits
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: node-agent}
spec:
  selector: {matchLabels: {app: node-agent}}
  template:
    metadata: {labels: {app: node-agent}}
    spec:
      hostNetwork:   true
      containers: [{name: agent, image: "example.com/node:1"}]
