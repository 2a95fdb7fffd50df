# One node. Run it in the unpacked release archive; docs/start/install.md has the steps.
name: yunbase-single

services:
  node:
    image: yunbase:local
    pull_policy: never
    restart: unless-stopped
    stop_grace_period: 150s
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt:
      - no-new-privileges:true
      # The default seccomp and AppArmor profiles forbid the namespaces and mounts of the function sandbox.
      - seccomp=./seccomp.json
      - apparmor=unconfined
      # The sandbox cannot mount /proc if a part of it is covered.
      - systempaths=unconfined
    ulimits:
      nofile: 65536
    environment:
      # The address at which apps reach the node. The default works from this machine only.
      YUNBASE_PUBLIC_URL: ${YUNBASE_PUBLIC_URL:-http://127.0.0.1:7600}
      YUNBASE_HTTP_ADVERTISE: node:7600
      YUNBASE_PEER_ADVERTISE: node:7601
      YUNBASE_MASTER_KEY_FILE: /run/secrets/master.key
      YUNBASE_BOOTSTRAP_ENV: prod
      YUNBASE_BOOTSTRAP_SECRET_ID: AKIDadmin
      YUNBASE_BOOTSTRAP_SECRET_KEY_FILE: /run/secrets/secret.key
      # For client commands inside the container.
      YUNBASE_ENV: prod
      YUNBASE_SECRET_ID: AKIDadmin
      YUNBASE_SECRET_KEY_FILE: /run/secrets/secret.key
    ports: ["127.0.0.1:7600:7600", "127.0.0.1:7602:7602"]
    volumes: ["data:/var/lib/yunbase"]
    secrets: [master.key, secret.key]

volumes:
  data:

secrets:
  master.key:
    file: secrets/master.key
  secret.key:
    file: secrets/secret.key
