# Agents that speak A2A, Bedrock, WebSockets, plain HTTP and Ollama, each set up as its page in docs/ says.
apiVersion: v1
kind: Namespace
metadata: {name: team, labels: {flyball.dev/inject: enabled, flyball.dev/enforce: 'true'}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: planner, namespace: team}
spec:
  selector: {matchLabels: {app: planner}}
  limits:
  - {name: each-session, match: {upstreams: [openai]}, per: [session], unit: Requests, budget: {limit: 5, period: Total, resetAfterIdle: 24h}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: worker, namespace: team}
spec:
  selector: {matchLabels: {app: worker}}
  limits:
  - {name: of-websocket, match: {upstreams: [openai]}, unit: Requests, budget: {limit: 2, period: Total}}
  - {name: of-ollama, match: {upstreams: [ollama]}, unit: Requests, budget: {limit: 2, period: Total}}
  - {name: of-host, match: {upstreams: [provider.models.svc]}, unit: Requests, budget: {limit: 2, period: Total}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: all, namespace: team}
spec:
  limits:
  - {name: of-bedrock, match: {upstreams: [bedrock]}, unit: Requests, budget: {limit: 3, period: Total}}
---
# The keys that the mock of Bedrock knows.
apiVersion: v1
kind: Secret
metadata: {name: aws, namespace: team}
stringData: {AWS_ACCESS_KEY_ID: AKIDAGENT, AWS_SECRET_ACCESS_KEY: secret-of-the-agent}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: mocks, namespace: models}
spec:
  selector: {matchLabels: {app: mocks}}
  template:
    metadata: {labels: {app: mocks}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: mocks
        image: example.com/protocols:1
        args: [mocks]
        readinessProbe: {tcpSocket: {port: 8000}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: mocks, namespace: models}
spec:
  selector: {app: mocks}
  ports: [{name: served, port: 8000}, {name: openai, port: 8001}, {name: bedrock, port: 8002}, {name: ollama, port: 11434}]
---
# It has Bedrock's endpoint in a variable, and needs no annotation for it.
apiVersion: apps/v1
kind: Deployment
metadata: {name: planner, namespace: team}
spec:
  selector: {matchLabels: {app: planner}}
  template:
    metadata:
      labels: {app: planner}
      annotations: {flyball.dev/upstreams: 'researcher=http://researcher:9000'}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/protocols:1
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: key-of-planner}
        - {name: AWS_ENDPOINT_URL_BEDROCK_RUNTIME, value: 'http://mocks.models.svc:8002'}
        - {name: AWS_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: aws, key: AWS_ACCESS_KEY_ID}}}
        - {name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: aws, key: AWS_SECRET_ACCESS_KEY}}}
        - {name: AWS_REGION, value: eu-west-1}
        - {name: AWS_EC2_METADATA_DISABLED, value: 'true'}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: researcher, namespace: team}
spec:
  selector: {matchLabels: {app: researcher}}
  template:
    metadata: {labels: {app: researcher}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/protocols:1
        args: [researcher, 'http://researcher:9000/rpc']
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: key-of-researcher}
        readinessProbe: {tcpSocket: {port: 9000}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: researcher, namespace: team}
spec: {selector: {app: researcher}, ports: [{port: 9000}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: worker, namespace: team}
spec:
  selector: {matchLabels: {app: worker}}
  template:
    metadata:
      labels: {app: worker}
      annotations: {flyball.dev/upstreams: 'bedrock=bedrock+http://mocks.models.svc:8002', flyball.dev/forward-proxy: 'true'}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
      - name: agent
        image: example.com/protocols:1
        envFrom: [{secretRef: {name: aws}}]
        env:
        - {name: OPENAI_BASE_URL, value: 'http://mocks.models.svc:8001/v1'}
        - {name: OPENAI_API_KEY, value: key-of-worker}
        - {name: OLLAMA_HOST, value: 'mocks.models.svc:11434/ollama'}
        - {name: AWS_REGION, value: eu-west-1}
        - {name: AWS_EC2_METADATA_DISABLED, value: 'true'}
