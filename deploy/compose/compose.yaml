# Runs an agent container alongside Flyball: docs/guides/docker-compose.md.
services:
  flyball:
    # This image cannot be pulled. In a checkout, run: make image && docker load -i flyball.tar
    image: flyball.invalid/flyball:0.8.0
    command: [serve, --policies, /etc/flyball/policies]
    environment:
      XDG_STATE_HOME: /var/lib
      # sha256:HASH enables approvals and top-ups: docs/guides/stops-and-runaways.md#the-confirmation-code.
      FLYBALL_CONFIRMATION: ${FLYBALL_CONFIRMATION:-code}
      # Only the agent shares this container's 127.0.0.1, whatever its user id is.
      FLYBALL_ACCOUNTS: any
    volumes:
      - ./policies:/etc/flyball/policies:ro
      - flyball:/var/lib/flyball
    healthcheck:
      # The image has no shell.
      test: [CMD, node, -e, "fetch('http://127.0.0.1:15582/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
      interval: 10s
      start_period: 30s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]

  agent:
    image: ${AGENT_IMAGE:?set it to the image of your agent}
    # As in a pod, the two containers share 127.0.0.1, which is the only address that Flyball listens on.
    network_mode: service:flyball
    depends_on:
      flyball: {condition: service_healthy, restart: true}
    environment:
      OPENAI_BASE_URL: http://127.0.0.1:15580/@agent/openai/v1
      ANTHROPIC_BASE_URL: http://127.0.0.1:15580/@agent/anthropic
      GOOGLE_GEMINI_BASE_URL: http://127.0.0.1:15580/@agent/gemini
      # These come from your shell or from .env.
      OPENAI_API_KEY:
      ANTHROPIC_API_KEY:
      GEMINI_API_KEY:

volumes:
  flyball:
