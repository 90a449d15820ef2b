# Stand-ins for what the support service needs: a model and a payments API (mocks.ts), and a store without a disk.
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dependencies}
spec:
  selector:
    matchLabels: {app: dependencies}
  template:
    metadata:
      labels: {app: dependencies, flyball.dev/inject: disabled}
    spec:
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile: {type: RuntimeDefault}
      containers:
      - name: mocks
        image: flyball.invalid/flyball-examples:0.8.0
        args: [/app/service-mocks.mjs]
        env:
        - name: PAYMENTS_KEY
          valueFrom: {secretKeyRef: {name: keys, key: payments}}
        readinessProbe: {tcpSocket: {port: 8081}, periodSeconds: 1}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      - name: conversations
        image: valkey/valkey:9.1.0
        command: [valkey-server, --save, '', --protected-mode, 'no']
        readinessProbe: {tcpSocket: {port: 6379}, periodSeconds: 1}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
---
apiVersion: v1
kind: Service
metadata: {name: mocks}
spec:
  selector: {app: dependencies}
  ports: [{name: model, port: 8080}, {name: payments, port: 8081}]
---
apiVersion: v1
kind: Service
metadata: {name: conversations}
spec:
  selector: {app: dependencies}
  ports: [{port: 6379}]
