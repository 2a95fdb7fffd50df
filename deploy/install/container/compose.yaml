# Three nodes on one machine. Run it in the unpacked release archive; docs/start/install.md has the steps.
name: yunbase

x-environment: &environment
  # The address at which apps reach the cluster. The default is node1, from this machine only.
  YUNBASE_PUBLIC_URL: ${YUNBASE_PUBLIC_URL:-http://127.0.0.1:7600}
  YUNBASE_MASTER_KEY_FILE: /run/secrets/master.key
  YUNBASE_BOOTSTRAP_ENV: prod
  YUNBASE_BOOTSTRAP_SECRET_ID: AKIDadmin
  YUNBASE_BOOTSTRAP_SECRET_KEY_FILE: /run/secrets/secret.key
  # For client commands inside the container.
  YUNBASE_ENV: prod
  YUNBASE_SECRET_ID: AKIDadmin
  YUNBASE_SECRET_KEY_FILE: /run/secrets/secret.key

x-node: &node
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
  secrets: [master.key, secret.key]

services:
  node1:
    <<: *node
    environment:
      <<: *environment
      YUNBASE_HTTP_ADVERTISE: node1:7600
      YUNBASE_PEER_ADVERTISE: node1:7601
    ports: ["127.0.0.1:7600:7600", "127.0.0.1:7602:7602"]
    volumes: ["node1:/var/lib/yunbase"]
  node2:
    <<: *node
    environment:
      <<: *environment
      YUNBASE_HTTP_ADVERTISE: node2:7600
      YUNBASE_PEER_ADVERTISE: node2:7601
    ports: ["127.0.0.1:7610:7600", "127.0.0.1:7612:7602"]
    volumes: ["node2:/var/lib/yunbase"]
  node3:
    <<: *node
    environment:
      <<: *environment
      YUNBASE_HTTP_ADVERTISE: node3:7600
      YUNBASE_PEER_ADVERTISE: node3:7601
    ports: ["127.0.0.1:7620:7600", "127.0.0.1:7622:7602"]
    volumes: ["node3:/var/lib/yunbase"]

volumes:
  node1:
  node2:
  node3:

secrets:
  master.key:
    file: secrets/master.key
  secret.key:
    file: secrets/secret.key
