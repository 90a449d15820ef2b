# A gateway: docs/guides/gateway-linux.md#in-a-container.
# The command was tested as this user, with these settings and folders. Not tested with a container engine.
name: flyball
services:
  flyball:
    build:
      context: .
      dockerfile: Containerfile
    user: "65532:65532"
    env_file: /etc/flyball/flyball.env
    # Publish only the TLS port. The other ports stay inside the container.
    ports:
      - "15443:15443"
    # Mount folders rather than files, so that the container sees replaced files.
    volumes:
      - /etc/flyball:/etc/flyball:ro
      - /var/lib/flyball:/var/lib/flyball
      - /var/log/flyball:/var/log/flyball
    read_only: true
    tmpfs:
      - /tmp
    cap_drop:
      - ALL
    security_opt:
      - no-new-privileges:true
    restart: unless-stopped
    # FLYBALL_GRACE plus a few seconds to save state.
    stop_grace_period: 140s
