# What runs beside agents: a database, by its port, and a pod that opted out.
apiVersion: v1
kind: Pod
metadata: {name: db, namespace: agents, labels: {app: db}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: db, image: 'example.com/provider:1', ports: [{containerPort: 5432}]}
---
apiVersion: v1
kind: Pod
metadata: {name: web, namespace: mixed, labels: {app: web, flyball.dev/inject: disabled}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: web, image: 'example.com/provider:1'}
