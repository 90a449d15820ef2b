# A mock of OpenAI's API. It has no sidecar, and counts every call that reaches it at /meter.
---
apiVersion: v1
kind: Namespace
metadata:
  name: flyball-demo
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: provider
  namespace: flyball-demo
spec:
  selector:
    matchLabels: {app: provider}
  template:
    metadata:
      labels: {app: provider}
    spec:
      containers:
      - name: provider
        image: flyball.invalid/flyball-examples:0.8.0
        args: [/app/provider.mjs, --host, 0.0.0.0, --port, '8080']
        startupProbe: {tcpSocket: {port: 8080}, periodSeconds: 1, failureThreshold: 120}
        resources:
          requests: {cpu: 10m, memory: 64Mi}
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
---
apiVersion: v1
kind: Service
metadata:
  name: provider
  namespace: flyball-demo
spec:
  selector: {app: provider}
  ports: [{port: 80, targetPort: 8080}]
