# Nothing is deleted, and at most five mails an hour go out, only to our own domain: inside the agent, over MCP and over HTTP.
# Written for send_email(to, cc, bcc) where `to` is one address. A call with a list there, or without `to`, is denied.
# The rate starts again with each `flyball run`, unless you give it `--state DIR`.
apiVersion: flyball.dev/v1alpha1
kind: RateLimitPolicy
metadata:
  name: mail
spec:
  restrictedTools: ["delete_*"]
  restrictedCalls:
    - tools: [send_email]
      when: '!call.args.to.endsWith("@example.com")'
    # A second address must not hide before ours.
    - tools: [send_email]
      when: '[",", ";", " ", "<", "(", ":", "\t", "\r", "\n"].exists(separator, call.args.to.contains(separator))'
    # Nor in a copy. Models fill optional fields: null, "" and [] name nobody.
    - tools: [send_email]
      when: has(call.args.cc) && call.args.cc != null && size(call.args.cc) > 0
    - tools: [send_email]
      when: has(call.args.bcc) && call.args.bcc != null && size(call.args.bcc) > 0
  limits:
    - name: email
      match: { tools: [send_email] }
      unit: ToolCalls
      rates:
        - { limit: 5, window: 1h, strict: true }
