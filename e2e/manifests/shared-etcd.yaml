# An etcd of the user's own, and a control plane that uses it already.
apiVersion: v1
kind: Namespace
metadata: {name: shared}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: policies, namespace: shared}
data:
  first.yaml: |
    apiVersion: flyball.dev/v1alpha1
    kind: RateLimitPolicy
    metadata: {name: first}
    spec: {restrictedTools: [rm]}
---
apiVersion: v1
kind: Pod
metadata: {name: first, namespace: shared, labels: {app: etcd}}
spec:
  containers:
  - name: etcd
    image: flyball.dev/etcd:3.6.8
    command: [etcd]
    args: [--data-dir=/data/etcd, --listen-client-urls=http://0.0.0.0:2379, --advertise-client-urls=http://etcd.shared.svc:2379]
    volumeMounts: [{name: data, mountPath: /data}]
  - name: control
    image: flyball.invalid/flyball:VERSION
    args: [control, --policies=/policies/first.yaml, --etcd=http://127.0.0.1:2379, --health=*:15592, --actor=first]
    readinessProbe: {httpGet: {path: /readyz, port: 15592}, periodSeconds: 1}
    volumeMounts: [{name: policies, mountPath: /policies}]
  volumes: [{name: data, emptyDir: {}}, {name: policies, configMap: {name: policies}}]
---
apiVersion: v1
kind: Service
metadata: {name: etcd, namespace: shared}
spec: {selector: {app: etcd}, ports: [{port: 2379}]}
