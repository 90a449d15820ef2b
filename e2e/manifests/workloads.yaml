# One of every kind of workload. `agents` asks for sidecars and enforces them; in `mixed` one pod asks for its own.
apiVersion: v1
kind: List
items:
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: planner, namespace: agents}
  spec:
    selector: {matchLabels: {app: planner}}
    template:
      metadata: {labels: {app: planner}}
      spec: &agent
        terminationGracePeriodSeconds: 1
        containers: &containers
        - name: agent
          image: example.com/agent:1
          env:
          - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
          - {name: OPENAI_API_KEY, value: key}
          - {name: AGENT_CALLS_PER_S, value: '1'}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: watcher, namespace: agents}
  spec:
    selector: {matchLabels: {app: watcher}}
    template:
      metadata: {labels: {app: watcher}}
      spec: *agent
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata: {name: crawler, namespace: agents}
  spec:
    selector: {matchLabels: {app: crawler}}
    template:
      metadata: {labels: {app: crawler}}
      spec: *agent
- apiVersion: batch/v1
  kind: Job
  metadata: {name: report, namespace: agents}
  spec:
    template:
      metadata: {labels: {app: report}}
      spec: {restartPolicy: Never, terminationGracePeriodSeconds: 1, containers: *containers}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: mailer, namespace: mixed}
  spec:
    selector: {matchLabels: {app: mailer}}
    template:
      metadata: {labels: {app: mailer, flyball.dev/inject: enabled}}
      spec: *agent
