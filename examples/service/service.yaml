# The support service of docs/guides/service.md, in two replicas.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: support}
spec:
  replicas: 2
  selector:
    matchLabels: {app: support}
  template:
    metadata:
      labels: {app: support}
      annotations:
        flyball.dev/inject: enabled
        flyball.dev/upstreams: openai=http://mocks:8080/v1,payments=http://mocks:8081
        flyball.dev/provider-keys: openai=keys/openai,payments=keys/payments
    spec:
      containers:
      - name: service
        image: flyball.invalid/support:1
        env:
        - {name: STORE_URL, value: 'redis://conversations'}
        readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
        resources:
          requests: {cpu: 50m, memory: 192Mi}
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
---
apiVersion: v1
kind: Service
metadata: {name: support}
spec:
  selector: {app: support}
  ports: [{port: 80, targetPort: 8000}]
