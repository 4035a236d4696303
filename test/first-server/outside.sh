# Runs on the reader's computer, which also plays the registry and Let's Encrypt.
apt-get install --update -y --no-install-recommends docker-registry pebble busybox-static apache2-utils postgresql-17
certificate=/usr/local/share/ca-certificates/outside.crt
key=/var/local/outside.key
cd /srv

htpasswd -Bbc passwords ann secret
htpasswd -Bb passwords bob hidden
cat >registry.yml <<END
version: 0.1
storage: { filesystem: { rootdirectory: /srv/registry } }
auth: { htpasswd: { realm: registry, path: /srv/passwords } }
http: { addr: ":443", tls: { certificate: $certificate, key: $key } }
END
systemd-run --unit=registry docker-registry serve /srv/registry.yml

cat >pebble.json <<END
{ "pebble": { "listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443,
  "certificate": "$certificate", "privateKey": "$key" } }
END
# Each renewal must pass a new challenge.
systemd-run --unit=acme -E PEBBLE_AUTHZREUSE=0 -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config /srv/pebble.json
ask() { curl -fsS --retry 8 --retry-connrefused "$@"; }
ask https://acme.example:15000/roots/0 >>/etc/ssl/certs/ca-certificates.crt

digest() { echo "sha256:$(sha256sum "$1" | cut -d ' ' -f 1)"; }

# upload FILE TYPE: prints the file's entry for a manifest.
upload() {
  place=$(ask -X POST -w '%header{location}' "$repository"/blobs/uploads/)
  ask -u ann:secret -T "$1" "$place&digest=$(digest "$1")"
  echo "{ \"mediaType\": \"application/vnd.oci.image.$2\", \"digest\": \"$(digest "$1")\", \"size\": $(wc -c <"$1") }"
}

# publish NAME VERSION SCRIPT
publish() {
  repository=https://ann:secret@registry.example/v2/$1
  echo "$1 $2" >image/www/index.html
  tar -C image -cf layer .
  cat >config <<END
{ "os": "linux", "architecture": "$(dpkg --print-architecture)", "config": { "Cmd": ["/busybox", "sh", "-c", "$3"] },
  "rootfs": { "type": "layers", "diff_ids": ["$(digest layer)"] } }
END
  echo "{ \"schemaVersion\": 2, \"config\": $(upload config config.v1+json), \"layers\": [$(upload layer layer.v1.tar)] }" >manifest
  ask -T manifest -H 'Content-Type: application/vnd.oci.image.manifest.v1+json' "$repository/manifests/$2"
}

install -D /usr/bin/busybox image/busybox
# The body comes a second after the head, so HAProxy cannot repeat a request that was cut off.
install -D /dev/stdin image/www/cgi-bin/slow <<'END'
#!/busybox sh
printf 'Content-Length: 9\r\n\r\n'
sleep 1
cat /www/index.html
END
echo ok >image/www/health
# A health check that accepts only the hosts in ALLOWED_HOSTS, as that of Django does.
install /dev/stdin image/www/cgi-bin/host <<'END'
#!/busybox sh
case " $ALLOWED_HOSTS " in *" $HTTP_HOST "*) printf '\r\nok' ;; *) printf 'Status: 400 Bad Request\r\n\r\n' ;; esac
END
printf '#!/busybox sh\necho "migrating $DATABASE_URL"\n' | install /dev/stdin image/migrate
# The shop needs a moment to start, and ends at once at SIGTERM.
server='trap exit TERM; sleep 2; httpd -f -p 8000 -h /www & wait'
for version in 1.0 1.1 1.2 1.3; do publish shop $version "$server"; done
publish shop broken 'echo DATABASE_URL is not set; exit 1'
publish blog 1.0 "$server"
for version in 1.0 1.1; do publish wiki $version "$server"; done

# Debian's Postgres stands in for the image postgres:17, with the same variable, folder and commands.
bin=/usr/lib/postgresql/17/bin
mkdir -p db/{bin,etc,tmp,run/postgresql,var/lib/postgresql/data}
cp -L --parents $(ldd $bin/{postgres,initdb,psql,pg_dump} /usr/lib/postgresql/17/lib/plpgsql.so | grep -oP '\s\K/\S+') db
cp -r --parents /usr/lib/postgresql/17 /usr/share/{postgresql/17,zoneinfo} db
cp /usr/bin/busybox db/bin/sh
ln -s /run db/var/run
ln -s $bin/{psql,pg_dump,pg_isready} db/bin
echo postgres:x:999:999::/tmp:/bin/sh >db/etc/passwd
cat >db/start <<END
echo "\$POSTGRES_PASSWORD" >/tmp/password
[ -e \$PGDATA/PG_VERSION ] || { $bin/initdb --no-sync --pwfile /tmp/password; echo host all all all scram-sha-256 >>\$PGDATA/pg_hba.conf; }
exec $bin/postgres -h '*' -c jit=off
END
chown -R 999:999 db/{tmp,run/postgresql,var/lib/postgresql}
tar -C db -cf postgres.tar .

ssh-keygen -q -t ed25519 -N '' -f /root/.ssh/id_ed25519
echo 'StrictHostKeyChecking accept-new' >/root/.ssh/config
