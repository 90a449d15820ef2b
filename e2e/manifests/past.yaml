# Three agents. One has the address of its provider in its code, one is in a mesh, one reads a site behind the CDN of the provider.
apiVersion: flyball.dev/v1alpha1
kind: ClusterRateLimitPolicy
metadata: {name: others}
spec:
  selector: {matchLabels: {app: other}}
  limits:
  - {name: calls, unit: Requests, rates: [{limit: 600, window: 1m}], onLimit: {action: Deny}}
---
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  limits:
  - {name: calls, unit: Requests, rates: [{limit: 5, window: 1m}], onLimit: {action: Deny}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: code-review, namespace: agents}
spec:
  selector: {matchLabels: {app: code-review}}
  template:
    metadata: {labels: {app: code-review}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: agent
        image: example.com/agent:1
        command: [node, -e, 'process.env.OPENAI_BASE_URL = "http://provider.models.svc/v1"; import("/app/main.js")']
        env:
        - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
        - {name: OPENAI_API_KEY, value: key-of-bypasser}
        - {name: AGENT_CALLS_PER_S, value: '10'}
---
apiVersion: v1
kind: Pod
metadata: {name: meshed, namespace: agents, labels: {app: other}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: proxy
    image: example.com/agent:1
    securityContext: {runAsUser: 1337}
    command:
    - node
    - -e
    - |
      const dial = () => net.connect(80, 'provider.models.svc').on('error', () => {});
      const relay = (socket) => { console.log('carried'); socket.on('error', () => {}).pipe(dial()).pipe(socket); };
      // Its own checks of the provider's health leave closed connections behind.
      net.createServer(relay).listen(15001, () => setInterval(() => dial().resume().end(), 1000));
  - name: agent
    image: example.com/agent:1
    # It begins when the test has redirected the pod's traffic.
    command: [node, -e, 'const wait = setInterval(() => fs.existsSync("/dev/shm/go") && (clearInterval(wait), import("/app/main.js")), 200)']
    env:
    - {name: OPENAI_BASE_URL, value: 'http://provider.models.svc/v1'}
    - {name: OPENAI_API_KEY, value: key-of-meshed}
---
apiVersion: v1
kind: Pod
metadata: {name: reader, namespace: agents, labels: {app: other}}
spec:
  terminationGracePeriodSeconds: 1
  hostAliases:
  - {ip: CDN_ADDRESS, hostnames: [blog.example, api.openai.com, api.anthropic.com, generativelanguage.googleapis.com]}
  containers:
  - name: agent
    image: example.com/agent:1
    command: [node, -e, 'setInterval(() => fetch("http://blog.example:443/").then((page) => page.text()).catch(() => {}), 1000)']
