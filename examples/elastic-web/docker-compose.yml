# The same site by one command; the images are those of the README.
services:
  dnsserver:
    image: localhost:5000/dnsserver
    build: serf-solution/dnsserver
    hostname: dnsserver
    networks:
      web:
        ipv4_address: 10.78.0.250
  appserver:
    image: localhost:5000/appserver
    build: serf-solution/appserver
    dns: 10.78.0.250
    networks: [web]
  frontserver:
    image: localhost:5000/frontserver
    build: serf-solution/frontserver
    dns: 10.78.0.250
    networks: [web]
  proxyserver:
    image: localhost:5000/proxyserver
    build: serf-solution/proxyserver
    hostname: proxyserver
    dns: 10.78.0.250
    networks: [web]
    ports: ["80:80"]

networks:
  web:
    ipam:
      config:
        - subnet: 10.78.0.0/24
