# Three agents with the official OpenAI SDK (agent.ts). The tutorial is docs/start/kubernetes.md.
---
apiVersion: v1
kind: Namespace
metadata:
  name: flyball-demo
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: agent
  namespace: flyball-demo
spec:
  replicas: 3
  selector:
    matchLabels: {app: agent}
  template:
    metadata:
      labels: {app: agent}
      annotations:
        flyball.dev/inject: enabled # the only change that Flyball needs
    spec:
      containers:
      - name: agent
        image: flyball.invalid/flyball-examples:0.8.0
        args: [/app/agent.mjs]
        env:
        - name: OPENAI_BASE_URL
          value: http://provider.flyball-demo.svc/v1
        # The mock provider accepts any key, and counts the calls of each.
        - name: OPENAI_API_KEY
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        resources:
          requests: {cpu: 10m, memory: 64Mi}
        securityContext:
          runAsNonRoot: true
          allowPrivilegeEscalation: false
          capabilities: {drop: [ALL]}
          seccompProfile: {type: RuntimeDefault}
