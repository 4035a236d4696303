# The five machines of this example in containers. README.md has the commands.
x-machine: &machine
  image: node:26-bookworm-slim
  volumes: ["../..:/serf-ts:ro"]
  working_dir: /serf-ts
  init: true
  stop_grace_period: 15s

services:
  mongodb1:
    <<: *machine
    hostname: mongodb1
    command: [examples/service-registry/node.sh, /etc/serf, mongodb]
  api1:
    <<: *machine
    hostname: api1
    command: [examples/service-registry/node.sh, /etc/serf, api]
  memcache1:
    <<: *machine
    hostname: memcache1
    command: [examples/service-registry/node.sh, /etc/serf, memcache]
  memcache2:
    <<: *machine
    hostname: memcache2
    command: [examples/service-registry/node.sh, /etc/serf, memcache]
  client1:
    <<: *machine
    hostname: client1
    command: [examples/service-registry/node.sh, /etc/serf, client]
    dns: 127.0.0.1
