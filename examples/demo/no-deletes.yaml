# The last part of `make demo`. The tool runs inside the agent, so Flyball takes the call out of the model's answer.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: no-deletes
spec:
  restrictedTools: ["delete_*"]
