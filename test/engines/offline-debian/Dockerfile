# A Debian in which the apt-get commands of this project's Dockerfiles work without a network.
FROM debian:bookworm-slim
RUN mkdir -p /opt/packages/partial && cd /opt/packages \
 && apt-get update \
 && apt-get install -y --download-only --no-install-recommends -o Dir::Cache::Archives=$PWD tini haproxy nginx-light \
 && for file in *.deb; do \
      name=${file%%_*}.deb && mv $file $name && dpkg-deb --field $name \
      && printf 'Filename: %s\nSize: %s\nSHA256: %.64s\n\n' $name $(stat -c %s $name) "$(sha256sum $name)"; \
    done >Packages \
 && rm -f /etc/apt/sources.list.d/* \
 && echo 'deb [trusted=yes] file:/opt/packages ./' >/etc/apt/sources.list
