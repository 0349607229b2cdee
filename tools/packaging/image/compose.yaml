# Three members with TLS on one machine, and a client that shows the files in ./files.
#
#   mkdir files && docker compose up -d
#   echo hello | sudo tee files/hello
#   docker compose exec alpha veristore-admin -s /data/store member list
#
# `docker compose down` keeps the volumes, and so the data and the certificates.
name: veristore

x-image: &image
  image: ${VERISTORE_IMAGE:-localhost/veristore:0.6.0}
  user: "0"
  healthcheck: {disable: true}

x-member: &member
  <<: *image
  command: [veristore, /data/store, --no-mount, -f, -o, "identity=/etc/veristore/identity,http=0.0.0.0:9470"]
  restart: unless-stopped
  depends_on:
    certificates: {condition: service_completed_successfully}
  healthcheck:
    test: [CMD, curl, -fsS, "http://127.0.0.1:9470/ready"]
    interval: 5s

services:
  # Only this container sees the CA's key.  Each run renews the certificates.
  certificates:
    <<: *image
    working_dir: /ca
    command:
      - sh
      - -ec
      - |
        veristore-admin cert --cluster 1@alpha:7000+2@beta:7000+3@gamma:7000 --client files
        for name in node-1 node-2 node-3 client-files; do
          cp -p $$name.identity /identities/$$name/new
          mv /identities/$$name/new /identities/$$name/identity
        done
    volumes:
      - ca:/ca
      - alpha-identity:/identities/node-1
      - beta-identity:/identities/node-2
      - gamma-identity:/identities/node-3
      - files-identity:/identities/client-files

  alpha:
    <<: *member
    volumes: ["alpha-data:/data", "alpha-identity:/etc/veristore"]
  beta:
    <<: *member
    volumes: ["beta-data:/data", "beta-identity:/etc/veristore"]
  gamma:
    <<: *member
    volumes: ["gamma-data:/data", "gamma-identity:/etc/veristore"]

  files:
    <<: *image
    command: [veristore, "veristore://", /files, -f, -o, "identity=/etc/veristore/identity,supervise"]
    restart: unless-stopped
    # So the members stop only after the mount, which needs them to save its open files.
    depends_on:
      alpha: {condition: service_healthy}
      beta: {condition: service_healthy}
      gamma: {condition: service_healthy}
    stop_grace_period: 1m
    devices: [/dev/fuse]
    cap_add: [SYS_ADMIN]
    security_opt: ["apparmor=unconfined"]
    volumes: ["./files:/files:rshared", "files-identity:/etc/veristore:ro"]

volumes:
  ca:
  alpha-data:
  alpha-identity:
  beta-data:
  beta-identity:
  gamma-data:
  gamma-identity:
  files-identity:
