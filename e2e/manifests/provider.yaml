# A model provider that keeps its own books, outside of what is governed.
apiVersion: v1
kind: Namespace
metadata: {name: models}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: provider, namespace: models}
spec:
  selector: {matchLabels: {app: provider}}
  template:
    metadata: {labels: {app: provider}}
    spec:
      containers:
      - name: provider
        image: example.com/provider:1
        args: [--host, 0.0.0.0, --port, '8080']
        # On a busy machine, probes time out.
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 30}
---
apiVersion: v1
kind: Service
metadata: {name: provider, namespace: models}
spec: {selector: {app: provider}, ports: [{port: 80, targetPort: 8080}]}
