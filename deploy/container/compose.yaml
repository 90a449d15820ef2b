# A team server: docs/guides/team-server.md#in-a-container.
# Tested: the command as its user, with these settings and folders. Not run: a container engine.
name: flyball
services:
  flyball:
    build:
      context: .
      dockerfile: Containerfile
    user: "65532:65532"
    env_file: /etc/flyball/flyball.env
    # Only the port with TLS. The other ports need no token, and stay inside the container.
    ports:
      - "15443:15443"
    # Folders and not files, so that a file that is replaced is seen.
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
    # FLYBALL_GRACE, and a few seconds to save.
    stop_grace_period: 140s
