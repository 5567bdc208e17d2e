# One durable node with a password; see docs/operate/CONTAINERS.md. From the top of the source tree:
#   (umask 077; openssl rand -out conf/password -hex 32)
#   sudo chown 999 conf/password
#   docker compose -f conf/compose.yaml up --build --detach --wait
name: bulkhead

services:
  bulkhead:
    image: bulkhead:0.5.0
    build:
      context: ..
      dockerfile: conf/Containerfile
    environment:
      BULKHEAD_REQUIREPASS_FILE: /run/secrets/password
      BULKHEAD_LOG_FORMAT: json
    secrets: [password]
    ports: ["127.0.0.1:6379:6379"]
    volumes: ["data:/data", "scratch:/var/tmp"]
    mem_limit: 2g # maxmemory and node-memory follow it
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    restart: unless-stopped
    stop_grace_period: 60s
    healthcheck:
      test: [CMD, bulkheadctl, health]
      interval: 10s
      start_period: 5m

volumes:
  data:
  scratch:

secrets:
  password:
    file: ./password
