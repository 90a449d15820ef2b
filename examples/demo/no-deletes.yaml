# The last part of `make demo`. The tool runs inside the agent, so Flyball removes the call from the model's response.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: no-deletes
spec:
  restrictedTools: ["delete_*"]
