# A trial on one machine: a small Mesos, the scheduler and three etcd members in one container. See docs/image.md.
name: etcd-mesos

services:
  trial:
    image: ${TRIAL_IMAGE:-etcd-mesos}
    # Never run an image of the same name from a public registry.
    pull_policy: never
    build:
      context: .
      dockerfile: docker/Dockerfile
      args: [BASE_IMAGE, GOPROXY]
    # Only the gateway and the API listen beyond the container's loopback. A new cluster requires TLS, and its
    # archive is encrypted. The keys are in /var/lib/etcd-mesos/trial/keys.
    command:
      - local
      - up
      - --dir=/var/lib/etcd-mesos/trial
      - --gateway=0.0.0.0:2379
      - --
      - --listen=0.0.0.0
      - --archive=/var/lib/etcd-mesos/archive
    ports:
      - 127.0.0.1:${TRIAL_CLIENT_PORT:-2379}:2379
      - 127.0.0.1:${TRIAL_API_PORT:-23400}:23400
    volumes:
      - data:/var/lib/etcd-mesos
    read_only: true
    tmpfs: [/tmp]
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    # Killing a supervisor or an agent leaves orphaned processes, which PID 1 has to reap.
    init: true
    stop_grace_period: 30s
    # Makes `docker compose up --wait` wait for the cluster, and not only for the scheduler.
    healthcheck:
      test: [CMD, etcd-mesos, status]
      interval: 5s
      start_period: 2m

volumes:
  data:
