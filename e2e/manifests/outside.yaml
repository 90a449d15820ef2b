# The hosts outside a fence. The test creates the namespace and the Secret.
apiVersion: v1
kind: Pod
metadata: {name: outside, namespace: outside, labels: {app: outside}}
spec:
  securityContext: {sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: '0'}]}
  containers:
  - name: outside
    image: example.com/toolbox:1
    readinessProbe: {tcpSocket: {port: 443}, periodSeconds: 1, failureThreshold: 30}
    volumeMounts: [{name: tls, mountPath: /tls}]
  volumes: [{name: tls, secret: {secretName: tls}}]
---
apiVersion: v1
kind: Service
metadata: {name: outside, namespace: outside}
spec: {selector: {app: outside}, ports: [{name: http, port: 80}, {name: https, port: 443}, {name: dns, port: 53}]}
