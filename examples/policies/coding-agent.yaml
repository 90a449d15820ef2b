# A coding agent keeps its shell, but `rm` and `git push --force` are denied, and each tool has 600 calls an hour.
# A script can still delete: docs/tools.md#what-a-shell-line-can-hide.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: coding-agent
spec:
  restrictedActions: [DeleteFiles, ForcePush]
  # Without it the limit, which names no tool, would leave out Bash and Read.
  governAgentTools: All
  limits:
    - name: each-tool
      per: [agent, tool]
      unit: ToolCalls
      rates:
        - { limit: 600, window: 1h }
