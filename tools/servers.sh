#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs real servers for tests, on 127.0.0.1 and free ports. KIND is kafka, postgres, mysql, mariadb, mongodb,
# clickhouse, prometheus, s3 (SeaweedFS, with an Iceberg catalog), nats, mosquitto, redis or rabbitmq.
#
#   servers.sh install          downloads the servers, except PostgreSQL, and the Python clients into the
#                               cache; it installs no system package and starts no service
#   servers.sh install-pgtools  downloads the ORMs and shells that only `make soak` runs
#   servers.sh check KIND       fails unless the server is installed; KIND may also be python, dbt, tpc or a
#                               client (promtool, mosquitto_pub, mosquitto_sub, redis-cli); prints its path
#   servers.sh start DIR KIND   starts a server with its state in DIR and prints NAME=VALUE lines;
#                               after kill or stop, it restarts with the same data and ports
#   servers.sh kill DIR KIND    sends SIGKILL to that server and waits for its end
#   servers.sh stop DIR         does the same for all servers in DIR
#
# Needs Java 25, Maven, npm, PostgreSQL, OpenSSL and Python 3. Servers that are not on PATH come from Debian
# (apt-get download) and conda-forge (micromamba). NERVIX_SERVERS_CACHE overrides the cache.
set -euo pipefail

kafka_version=4.4.0
cache=${NERVIX_SERVERS_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/nervix-servers}
jars=$cache/kafka-$kafka_version
kafka_classes=$jars.jsa
# Brokers in tests live briefly, so these options favor a cheap start.
java_options=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData -XX:SharedArchiveFile="$kafka_classes")
requirements=$(dirname "$0")/servers-requirements.txt
debian=$cache/debian
PATH=$debian/bin:$cache/seaweedfs/bin:$PATH:/usr/lib/rabbitmq/bin:/usr/sbin

fail() {
  echo "$*" >&2
  exit 1
}

install_kafka() {
  [[ ! -d $jars ]] || return 0
  cat >"$cache/pom.xml" <<POM
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion><groupId>test</groupId><artifactId>test</artifactId><version>1</version>
  <dependencies><dependency>
    <groupId>org.apache.kafka</groupId><artifactId>kafka_2.13</artifactId><version>$kafka_version</version>
  </dependency></dependencies>
</project>
POM
  mvn -q -B -f "$cache/pom.xml" dependency:copy-dependencies -DincludeScope=runtime -DoutputDirectory="$jars.part"
  mv "$jars.part" "$jars"
}

# Archives the classes that a broker loads, so that each start maps them instead of parsing and verifying them.
# Java ignores an archive that is missing, or that another version wrote.
archive_kafka_classes() {
  local version work status=0
  version=$(java -version 2>&1)
  [[ $version != "$(cat "$kafka_classes.version" 2>/dev/null)" ]] || return 0
  rm -f "$kafka_classes"
  work=$(mktemp -d)
  JDK_JAVA_OPTIONS="-XX:DumpLoadedClassList=$work/classes" "$0" start "$work" kafka >/dev/null || status=$?
  "$0" stop "$work"
  ((status == 0)) || return "$status"
  sed -i '$d' "$work/classes" # the kill may have cut the last line
  java -Xshare:dump -XX:SharedClassListFile="$work/classes" -XX:SharedArchiveFile="$kafka_classes.part" \
    -cp "$jars/*" >"$work/dump.log" 2>&1 || fail "cannot archive the classes of Kafka: $(tail "$work/dump.log")"
  rm -rf "$work"
  mv -f "$kafka_classes.part" "$kafka_classes"
  echo "$version" >"$kafka_classes.version"
}

install_python() {
  ! cmp -s "$requirements" "$cache/python/requirements.txt" || return 0
  python3 -m venv "$cache/python"
  "$cache/python/bin/pip" install --quiet --disable-pip-version-check --no-compile -r "$requirements"
  # Compiles only the modules that tests load, even where PYTHONDONTWRITEBYTECODE is set.
  "$cache/python/bin/python" -E -c 'import boto3, cbor2, confluent_kafka.schema_registry.avro, duckdb, fastavro
import confluent_kafka.schema_registry.protobuf, nats, pika, pyarrow.parquet, pyiceberg.catalog.rest, pyiceberg.io.pyarrow'
  cp "$requirements" "$cache/python/requirements.txt"
}

# The extensions for TPC-H, TPC-DS and Iceberg need an older DuckDB than the one that tests compare with.
install_tpc() {
  [[ ! -f $cache/tpc/ready || ! -f $cache/tpc/iceberg ]] || return 0
  python3 -m venv "$cache/tpc"
  "$cache/tpc/bin/pip" install --quiet --disable-pip-version-check duckdb==1.5.5 \
    duckdb-extension-{tpch,tpcds,iceberg,avro,httpfs}==1.5.5
  touch "$cache/tpc/"{ready,iceberg}
}

# The dependencies of chDB serve only its data frames.
install_clickhouse() {
  local package=chdb-core==26.12.0
  ! grep -qsxF "$package" "$cache/clickhouse/ready" || return 0
  python3 -m venv "$cache/clickhouse"
  "$cache/clickhouse/bin/pip" install --quiet --disable-pip-version-check --no-deps "$package"
  echo "$package" >"$cache/clickhouse/ready"
}

# dbt needs other versions of several packages than the Python clients do. Its version 1.12 downloads a
# program from outside PyPI during the installation.
install_dbt() {
  [[ ! -f $cache/dbt/ready ]] || return 0
  python3 -m venv "$cache/dbt"
  "$cache/dbt/bin/pip" install --quiet --disable-pip-version-check --no-compile dbt-core==1.11.17 dbt-postgres==1.11.0
  # The version of mashumaro that dbt asks for fails on Python 3.14.
  "$cache/dbt/bin/pip" install --quiet --disable-pip-version-check --no-compile --no-deps mashumaro==3.23
  "$cache/dbt/bin/python" -E -c 'import dbt.adapters.postgres, dbt.cli.main, dbt.task.build'
  touch "$cache/dbt/ready"
}

install_seaweedfs() {
  type -P weed >/dev/null || micromamba create -y -q --no-deps -p "$cache/seaweedfs" -c conda-forge seaweedfs=4.18 >&2
}

# Clients of the PostgreSQL port. Those in Python have their own environment, because pyarrow loads pandas
# wherever it is installed, which would slow down the other tests.
install_pgclients() {
  local home=$cache/pgclients
  local python=('psycopg[binary]==3.3.11' asyncpg==0.32.0 sqlalchemy==2.1.11 pandas==3.1.2 polars==2.2.0
    pyarrow==27.0.0 adbc-driver-postgresql==1.13.0 connectorx==0.4.6)
  local node=pg@8.23.1 jdbc=org.postgresql:postgresql:42.7.15
  ! grep -qsxF "${python[*]} $node $jdbc" "$home/ready" || return 0
  rm -rf "$home"
  python3 -m venv "$home"
  "$home/bin/pip" install --quiet --disable-pip-version-check --no-compile "${python[@]}"
  "$home/bin/python" -E -c 'import asyncpg, pandas, polars, psycopg, sqlalchemy.dialects.postgresql'
  npm install --silent --prefix "$home" --ignore-scripts --no-audit --no-fund --no-update-notifier "$node"
  (cd "$home" && mvn -q -B dependency:copy -Dartifact="$jdbc" -DoutputDirectory="$home/jars")
  echo "${python[*]} $node $jdbc" >"$home/ready"
}

install_pgtools() {
  local home=$cache/pgtools
  local python=('psycopg[binary]==3.3.11' sqlalchemy==2.1.11 alembic==1.21.0 django==6.1.4 pgcli==4.7.1
    'ibis-framework[postgres]==12.0.0' 'sqlglot==28.*' packaging)
  local node=(pg@8.23.1 knex@3.3.0)
  ! grep -qsxF "${python[*]} ${node[*]}" "$home/ready" || return 0
  python3 -m venv "$home"
  "$home/bin/pip" install --quiet --disable-pip-version-check --no-compile "${python[@]}"
  npm install --silent --prefix "$home" --ignore-scripts --no-audit --no-fund --no-update-notifier "${node[@]}"
  echo "${python[*]} ${node[*]}" >"$home/ready"
}

install_mysql() {
  [[ ! -f $cache/mysql/ready ]] || return 0
  rm -rf "$cache/mysql"
  micromamba create -y -q -p "$cache/mysql" -c conda-forge mysql-server=8.4 >&2
  touch "$cache/mysql/ready"
}

install_mongodb() {
  [[ ! -f $cache/mongodb/ready ]] || return 0
  rm -rf "$cache/mongodb"
  micromamba create -y -q -p "$cache/mongodb" -c conda-forge mongodb=8.3 >&2
  touch "$cache/mongodb/ready"
}

# Unpacks Debian packages into a directory. Installing them instead would start their services.
unpack() {
  local file
  (cd "$1" && xargs -n 8 -P 4 apt-get download -qq -o APT::Sandbox::User="$(id -un)" <<<"$2")
  for file in "$1"/*.deb; do dpkg -x "$file" "$1" && rm "$file"; done
}

install_mariadb() {
  [[ ! -d $cache/mariadb ]] || return 0
  local part=$cache/mariadb.part libraries
  rm -rf "$part"
  mkdir -p "$part"
  libraries=$(apt-get install -s --no-install-recommends mariadb-server-core | awk '/^Inst lib/ {print $2}') ||
    fail "cannot resolve the Debian packages of MariaDB; run apt-get update"
  unpack "$part" "mariadb-server-core mariadb-server mariadb-client-core $libraries"
  mv "$part" "$cache/mariadb"
}

# Unpacks the Debian packages that the system lacks, and writes a wrapper for each program that finds the
# unpacked libraries.
install_debian() {
  local programs=(prometheus promtool nats-server mosquitto mosquitto_{pub,sub,passwd} redis-{server,cli} rabbitmq-server)
  ! type -P "${programs[@]}" >/dev/null || return 0
  local part=$debian.part packages name file
  rm -rf "$part" "$debian"
  mkdir -p "$part/bin"
  packages=$(apt-get install -s --no-install-recommends prometheus nats-server mosquitto mosquitto-clients \
    redis-server rabbitmq-server | awk '/^Inst/ && $2 !~ /^(libjs|fonts)-/ {print $2}') ||
    fail "cannot resolve the Debian packages; run apt-get update, or put these on PATH: ${programs[*]}"
  unpack "$part" "$packages"
  file=$part/usr/lib/erlang/bin/erl
  [[ ! -f $file ]] || sed -i "s|ROOTDIR=/usr/lib/erlang|ROOTDIR='$debian/usr/lib/erlang'|" "$file"
  for name in "${programs[@]}" erl epmd; do
    for file in usr/lib/rabbitmq/bin/"$name" usr/bin/"$name" usr/sbin/"$name"; do
      [[ -x $part/$file ]] || continue
      printf '#!/usr/bin/env bash\nLD_LIBRARY_PATH=%q exec %q "$@"\n' "$debian/usr/lib/$(uname -m)-linux-gnu" \
        "$debian/$file" >"$part/bin/$name"
      chmod +x "$part/bin/$name"
      break
    done
  done
  mv "$part" "$debian"
}

install() {
  local jobs=() job failed=0
  mkdir -p "$cache"
  { install_kafka; install_pgclients; archive_kafka_classes; } & jobs+=($!) # Maven does not lock its cache
  install_clickhouse & jobs+=($!)
  install_python & jobs+=($!)
  install_tpc & jobs+=($!)
  { install_seaweedfs; install_mysql; install_mongodb; } & jobs+=($!) # micromamba locks its cache
  install_mariadb & jobs+=($!)
  install_dbt & jobs+=($!)
  install_debian & jobs+=($!)
  for job in "${jobs[@]}"; do wait "$job" || failed=1; done
  ((!failed)) || fail "some servers could not be installed"
  check postgres >/dev/null
}

# Prints where a server is installed. Debian keeps the programs of PostgreSQL out of PATH.
check() {
  case $1 in
  kafka) [[ -d $jars ]] && echo "$jars" && return ;;
  clickhouse) [[ -f $cache/clickhouse/ready ]] && echo "$cache/clickhouse/bin/python" && return ;;
  python) [[ -f $cache/python/requirements.txt ]] && echo "$cache/python/bin/python" && return ;;
  tpc) [[ -f $cache/tpc/ready ]] && echo "$cache/tpc/bin/python" && return ;;
  dbt) [[ -f $cache/dbt/ready ]] && echo "$cache/dbt/bin/python" && return ;;
  s3) type -P weed && return ;;
  prometheus | promtool | mosquitto | mosquitto_pub | mosquitto_sub | redis-cli) type -P "$1" && return ;;
  nats | redis | rabbitmq) type -P "$1-server" && return ;;
  pgclients) [[ -f $cache/pgclients/ready ]] && echo "$cache/pgclients" && return ;;
  pgtools)
    [[ -f $cache/pgtools/ready ]] && echo "$cache/pgtools" && return
    fail "pgtools is not installed; run: $0 install-pgtools"
    ;;
  mysql) [[ -f $cache/mysql/ready ]] && echo "$cache/mysql" && return ;;
  mongodb) [[ -f $cache/mongodb/ready ]] && echo "$cache/mongodb/bin/mongod" && return ;;
  mariadb) [[ -d $cache/mariadb ]] && echo "$cache/mariadb/usr" && return ;;
  postgres)
    local program
    for program in "$(type -P postgres || true)" /usr/lib/postgresql/*/bin/postgres; do
      [[ -x $program ]] && dirname "$(readlink -f "$program")" && return
    done
    fail "PostgreSQL is not installed; on Debian: apt-get install postgresql"
    ;;
  esac
  fail "$1 is not installed; run: $0 install"
}

listening() { (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null; }

# Prints the port with the given name, choosing it on first use. It lies below the ephemeral range, so
# no outgoing connection takes it while the server is down.
port() {
  local file=$dir/$1.port number
  while [[ ! -s $file ]]; do
    number=$((10000 + RANDOM % 15000))
    listening "$number" || grep -qsx "$number" "$dir"/*.port || echo "$number" >"$file"
  done
  cat "$file"
}

# Runs a server in a session of its own.
launch() {
  setsid "$@" </dev/null >>"$dir/$kind.log" 2>&1 &
  echo $! >"$dir/$kind.pid"
}

# Waits until a command succeeds, for up to five minutes.
await() {
  local deadline=$((SECONDS + 300))
  until "$@" >/dev/null 2>&1; do
    if ((SECONDS > deadline)) || ! kill -0 "$(cat "$dir/$kind.pid")" 2>/dev/null; then
      fail "$kind did not start: $(tail -n 20 "$dir/$kind.log")"
    fi
    sleep 0.2
  done
}

# Writes a self-signed certificate for localhost, which is also its own authority.
certificate() {
  [[ -f $dir/$kind.crt ]] || openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 \
    -subj /CN=localhost -addext 'subjectAltName=DNS:localhost,IP:127.0.0.1' \
    -keyout "$dir/$kind.key" -out "$dir/$kind.crt" 2>/dev/null
}

# One broker with four listeners: plaintext, SASL_SSL (PLAIN, SCRAM, and OAUTHBEARER with unsigned JWTs),
# SSL, which requires the broker's own certificate from clients, and SASL_PLAINTEXT (PLAIN). The PLAIN users
# `limited` of SASL_SSL and `restricted` of SASL_PLAINTEXT need ACLs.
kafka() {
  local plain secure mutual restricted controller java
  plain=$(port kafka) secure=$(port kafka-tls) mutual=$(port kafka-mtls) controller=$(port kafka-controller)
  restricted=$(port kafka-restricted)
  java=(java -Xmx512m "${java_options[@]}" -cp "$(check kafka)/*")
  if [[ ! -d $dir/kafka ]]; then
    certificate
    cat "$dir/kafka.key" "$dir/kafka.crt" >"$dir/kafka.pem"
    local listener=listener.name.sasl_ssl security=org.apache.kafka.common.security
    cat >"$dir/kafka.properties" <<PROPERTIES
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:$controller
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://127.0.0.1:$plain,SASL_SSL://127.0.0.1:$secure,SSL://127.0.0.1:$mutual,SASL_PLAINTEXT://127.0.0.1:$restricted,CONTROLLER://127.0.0.1:$controller
advertised.listeners=PLAINTEXT://127.0.0.1:$plain,SASL_SSL://127.0.0.1:$secure,SSL://127.0.0.1:$mutual,SASL_PLAINTEXT://127.0.0.1:$restricted
listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT
listener.name.sasl_plaintext.sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config=$security.plain.PlainLoginModule required user_restricted="app-password";
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER
$listener.plain.sasl.jaas.config=$security.plain.PlainLoginModule required user_app="app-password" user_limited="app-password";
$listener.scram-sha-256.sasl.jaas.config=$security.scram.ScramLoginModule required;
$listener.scram-sha-512.sasl.jaas.config=$security.scram.ScramLoginModule required;
$listener.oauthbearer.sasl.jaas.config=$security.oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="broker";
$listener.oauthbearer.connections.max.reauth.ms=3600000
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:ANONYMOUS;User:app;User:CN=localhost
ssl.keystore.type=PEM
ssl.keystore.location=$dir/kafka.pem
ssl.truststore.type=PEM
ssl.truststore.location=$dir/kafka.crt
listener.name.ssl.ssl.client.auth=required
log.dirs=$dir/kafka
log.index.size.max.bytes=262144
log.cleaner.dedupe.buffer.size=8388608
offsets.topic.replication.factor=1
offsets.topic.num.partitions=1
transaction.state.log.replication.factor=1
transaction.state.log.min.isr=1
transaction.state.log.num.partitions=1
group.initial.rebalance.delay.ms=0
group.min.session.timeout.ms=1000
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=6000
auto.create.topics.enable=false
PROPERTIES
    "${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAQ -c "$dir/kafka.properties" \
      --add-scram 'SCRAM-SHA-256=[name=app,password=app-password]' \
      --add-scram 'SCRAM-SHA-512=[name=app,password=app-password]' >>"$dir/kafka.log" 2>&1 ||
      fail "kafka cannot be set up: $(cat "$dir/kafka.log")"
  fi
  launch "${java[@]}" kafka.Kafka "$dir/kafka.properties"
  await listening "$plain"
  await listening "$secure"
  await listening "$mutual"
  await listening "$restricted"
  printf '%s\n' "ADDR=127.0.0.1:$plain" "TLS_ADDR=127.0.0.1:$secure" "CA=$dir/kafka.crt" USER=app PASSWORD=app-password \
    "MUTUAL_TLS_ADDR=127.0.0.1:$mutual" "KEY=$dir/kafka.key" "RESTRICTED_ADDR=127.0.0.1:$restricted"
}

# One of three brokers, kafka-1 to kafka-3, in the same directory. The first is also the controller, so
# it must start first and stay.
kafka_member() {
  local id=${kind#kafka-} plain controller java roles=broker listeners
  plain=$(port "$kind") controller=$(port kafka-controller)
  listeners=PLAINTEXT://127.0.0.1:$plain
  [[ $id != 1 ]] || roles=broker,controller listeners+=,CONTROLLER://127.0.0.1:$controller
  java=(java -Xmx256m "${java_options[@]}" -cp "$(check kafka)/*")
  if [[ ! -d $dir/$kind ]]; then
    cat >"$dir/$kind.properties" <<PROPERTIES
process.roles=$roles
node.id=$id
controller.quorum.voters=1@127.0.0.1:$controller
controller.listener.names=CONTROLLER
listeners=$listeners
advertised.listeners=PLAINTEXT://127.0.0.1:$plain
log.dirs=$dir/$kind
log.index.size.max.bytes=262144
log.cleaner.dedupe.buffer.size=8388608
offsets.topic.num.partitions=1
min.insync.replicas=2
group.initial.rebalance.delay.ms=0
broker.heartbeat.interval.ms=500
broker.session.timeout.ms=6000
auto.create.topics.enable=false
PROPERTIES
    "${java[@]}" kafka.tools.StorageTool format -t AAAAAAAAAAAAAAAAAAAAAQ -c "$dir/$kind.properties" \
      >>"$dir/$kind.log" 2>&1 || fail "$kind cannot be set up: $(cat "$dir/$kind.log")"
  fi
  launch "${java[@]}" kafka.Kafka "$dir/$kind.properties"
  await listening "$plain"
  echo "ADDR=127.0.0.1:$plain"
}

# The superuser `test` needs no password; `localhost` needs the server's own certificate, and all other
# users a password. TLS is optional.
postgres() {
  local bin number as=()
  bin=$(check postgres) number=$(port postgres)
  [[ $(id -u) != 0 ]] || as=(setpriv --reuid=nobody --regid=nogroup --clear-groups) # it refuses to run as root
  if [[ ! -d $dir/postgres ]]; then
    certificate
    mkdir "$dir/postgres"
    chmod a+x "$dir"
    ((${#as[@]} == 0)) || chown nobody "$dir/postgres" "$dir/postgres.key"
    (cd / && "${as[@]}" "$bin/initdb" --no-sync -E UTF8 --no-locale -A trust -U test -D "$dir/postgres") \
      >>"$dir/postgres.log" 2>&1 || fail "postgres cannot be set up: $(cat "$dir/postgres.log")"
    printf '%s\n' 'host all test 127.0.0.1/32 trust' 'hostssl all localhost 127.0.0.1/32 cert' \
      'host all all 127.0.0.1/32 scram-sha-256' >"$dir/postgres/pg_hba.conf"
  fi
  rm -f "$dir/postgres/postmaster.pid" # left by a kill
  launch "${as[@]}" "$bin/postgres" -D "$dir/postgres" -p "$number" -c listen_addresses=127.0.0.1 \
    -c unix_socket_directories= -c wal_level=logical -c dynamic_shared_memory_type=mmap \
    -c max_replication_slots=32 -c max_wal_senders=32 -c max_prepared_transactions=1 \
    -c ssl=on -c ssl_cert_file="$dir/postgres.crt" -c ssl_key_file="$dir/postgres.key" -c ssl_ca_file="$dir/postgres.crt"
  await "$bin/pg_isready" -h 127.0.0.1 -p "$number" -U test -d postgres
  printf '%s\n' "ADDR=127.0.0.1:$number" "URL=postgres://test@127.0.0.1:$number/postgres?sslmode=disable" \
    "CA=$dir/postgres.crt" "KEY=$dir/postgres.key" "PSQL=$bin/psql"
}

# MySQL or MariaDB, with a binary log for change capture. The superuser `test` needs no password. TLS is
# optional.
mysql() {
  local base number options server setup
  base=$(check "$kind") number=$(port "$kind")
  mkdir -p "$dir/$kind.tmp" # a starting server deletes all temporary tables in its tmpdir, even those of others
  options=(--no-defaults --basedir="$base" --datadir="$dir/$kind" --user="$(id -un)" --skip-name-resolve
    --innodb-use-native-aio=OFF --innodb-flush-method=fsync --character-set-server=utf8mb4 --tmpdir="$dir/$kind.tmp")
  if [[ $kind == mysql ]]; then
    options+=(--innodb-redo-log-capacity=32M --collation-server=utf8mb4_0900_ai_ci)
    setup=("$base/bin/mysqld" "${options[@]}" --initialize-insecure)
    server=("$base/bin/mysqld" "${options[@]}" --gtid-mode=ON --enforce-gtid-consistency=ON --mysqlx=OFF)
  else
    options+=(--innodb-log-file-size=32M)
    server=(env LD_LIBRARY_PATH="$base/lib/$(uname -m)-linux-gnu:$base/../lib/$(uname -m)-linux-gnu")
    setup=("${server[@]}" "$base/bin/mariadb-install-db" "${options[@]}" --skip-test-db)
    server+=("$base/sbin/mariadbd" "${options[@]}" --binlog-format=ROW --log-slave-updates)
  fi
  if [[ ! -d $dir/$kind ]]; then
    certificate
    printf '%s\n' 'SET sql_log_bin = 0;' 'CREATE USER IF NOT EXISTS test;' \
      'GRANT ALL ON *.* TO test WITH GRANT OPTION;' >"$dir/$kind.sql"
    "${setup[@]}" >>"$dir/$kind.log" 2>&1 || fail "$kind cannot be set up: $(cat "$dir/$kind.log")"
  fi
  rm -f "$dir/$kind/socket.lock" # left by a kill
  : >"$dir/$kind.log"
  launch "${server[@]}" --bind-address=127.0.0.1 --port="$number" --socket=socket --init-file="$dir/$kind.sql" \
    --log-bin=binlog --binlog-row-metadata=FULL --server-id=1 --performance-schema=OFF \
    --ssl-cert="$dir/$kind.crt" --ssl-key="$dir/$kind.key" --ssl-ca="$dir/$kind.crt"
  await grep -q 'ready for connections' "$dir/$kind.log"
  printf '%s\n' "ADDR=127.0.0.1:$number" "CA=$dir/$kind.crt" "KEY=$dir/$kind.key"
}

# A member of the replica set `test`, which a client must initiate. It needs no password. Its oplog is small and
# is trimmed each second, so that a test can outrun it.
mongodb() {
  local number
  number=$(port mongodb)
  mkdir -p "$dir/mongodb"
  launch "$(check mongodb)" --bind_ip 127.0.0.1 --port "$number" --nounixsocket --dbpath "$dir/mongodb" --replSet test \
    --oplogSize 8 --syncdelay 1 --wiredTigerCacheSizeGB 0.5 --setParameter diagnosticDataCollectionEnabled=false
  await listening "$number"
  echo "ADDR=127.0.0.1:$number"
}

# Prints the lines that the servers below have in common. Arguments: the plaintext and the TLS port.
addresses() {
  await listening "$1"
  await listening "$2"
  printf '%s\n' "ADDR=127.0.0.1:$1" "TLS_ADDR=127.0.0.1:$2" "CA=$dir/$kind.crt" "KEY=$dir/$kind.key" \
    USER=app PASSWORD=app-password
}

# Two servers with separate data: a plaintext one, and one with TLS and basic authentication. Both accept
# remote writes, and scrape the first every second as job "prometheus".
prometheus() {
  local plain secure common
  plain=$(port prometheus) secure=$(port prometheus-tls)
  certificate
  cat >"$dir/prometheus.yml" <<YAML
global: {scrape_interval: 1s}
scrape_configs: [{job_name: prometheus, static_configs: [{targets: ['127.0.0.1:$plain']}]}]
YAML
  cat >"$dir/prometheus-web.yml" <<'YAML'
tls_server_config: {cert_file: prometheus.crt, key_file: prometheus.key}
basic_auth_users: {app: '$2b$04$k7aur7LQSBU5YTjy3gXY7.p3xHj7ZBhQGH2BBlgC6kaI64HyLG2I.'}
YAML
  common=("$(check prometheus)" --config.file="$dir/prometheus.yml" --web.enable-remote-write-receiver)
  kind=prometheus-tls launch "${common[@]}" --storage.tsdb.path="$dir/prometheus-tls" \
    --web.listen-address="127.0.0.1:$secure" --web.config.file="$dir/prometheus-web.yml"
  launch "${common[@]}" --storage.tsdb.path="$dir/prometheus" --web.listen-address="127.0.0.1:$plain"
  await curl -f --noproxy '*' "http://127.0.0.1:$plain/-/ready"
  await curl -f --noproxy '*' --cacert "$dir/prometheus.crt" -u app:app-password "https://127.0.0.1:$secure/-/ready"
  addresses "$plain" "$secure"
}

# The engine of ClickHouse, behind a stand-in for its HTTP server. Both ports require USER and PASSWORD.
clickhouse() {
  local plain secure python
  plain=$(port clickhouse) secure=$(port clickhouse-tls) python=$(check clickhouse)
  certificate
  launch "$python" "$(dirname "$0")/clickhouse_server.py" "$dir/clickhouse" "$plain" "$secure" \
    "$dir/clickhouse.crt" "$dir/clickhouse.key"
  addresses "$plain" "$secure"
}

# USER and PASSWORD are the access key and its secret. The Iceberg REST catalog has no TLS. The keys
# `reader`, `writer` and `copier` have the same secret and fewer permissions.
s3() {
  local plain secure catalog master name ports=()
  plain=$(port s3) secure=$(port s3-tls) catalog=$(port s3-catalog) master=$(port s3-master)
  for name in master.port.grpc volume.port volume.port.grpc filer.port filer.port.grpc s3.port.grpc; do
    ports+=("-$name=$(port "s3-$name")")
  done
  certificate
  mkdir -p "$dir/s3"
  echo '{"identities": [{"name": "app", "credentials": [{"accessKey": "app", "secretKey": "app-password"}],
    "actions": ["Admin", "Read", "Write", "List", "Tagging"]},
    {"name": "reader", "credentials": [{"accessKey": "reader", "secretKey": "app-password"}], "actions": ["Read", "List"]},
    {"name": "writer", "credentials": [{"accessKey": "writer", "secretKey": "app-password"}], "actions": ["Write"]},
    {"name": "copier", "credentials": [{"accessKey": "copier", "secretKey": "app-password"}],
      "actions": ["Read", "List", "Write"]}]}' >"$dir/s3.json"
  GOGC=400 launch weed server -ip=127.0.0.1 -ip.bind=127.0.0.1 -dir="$dir/s3" -master.port="$master" "${ports[@]}" \
    -master.telemetry=false -master.electionTimeout=300ms -master.heartbeatInterval=100ms \
    -master.volumeSizeLimitMB=256 -volume.max=1000 -volume.minFreeSpace=0 \
    -filer -filer.localSocket="$dir/filer.sock" -s3 -s3.localSocket="$dir/s3.sock" -s3.config="$dir/s3.json" \
    -s3.port="$plain" -s3.port.https="$secure" -s3.port.iceberg="$catalog" \
    -s3.cert.file="$dir/s3.crt" -s3.key.file="$dir/s3.key"
  await listening "$catalog"
  await volumes "$master"
  addresses "$plain" "$secure"
  printf '%s\n' "URL=http://127.0.0.1:$plain" "CATALOG=http://127.0.0.1:$catalog"
}

# Succeeds once the volume server has registered with the SeaweedFS master; writes fail before that.
volumes() { [[ $(curl -f --noproxy '*' "http://127.0.0.1:$1/dir/status") == *'"Url"'* ]]; }

# NATS with JetStream. One port serves plaintext and TLS. NATS, Mosquitto and Redis accept both
# anonymous clients and USER with PASSWORD; RabbitMQ only the latter.
nats() {
  local number
  number=$(port nats)
  certificate
  cat >"$dir/nats.conf" <<CONF
listen: "127.0.0.1:$number"
jetstream { store_dir: "$dir/nats" }
tls { cert_file: "$dir/nats.crt", key_file: "$dir/nats.key", timeout: 60 }
allow_non_tls: true
authorization { timeout: 60, users: [{user: app, password: "app-password"}, {user: anonymous, password: none},
  {user: limited, password: "app-password", permissions: {subscribe: "_INBOX.>", publish: ["\$JS.API.CONSUMER.>", "\$JS.ACK.>"]}}] }
no_auth_user: anonymous
CONF
  launch nats-server -c "$dir/nats.conf"
  addresses "$number" "$number"
}

# Mosquitto keeps messages in memory and saves them periodically, so a kill loses the last second. The user
# `limited` may only read the topics that its client id names, and write none.
mosquitto() {
  local plain secure
  plain=$(port mosquitto) secure=$(port mosquitto-tls)
  certificate
  mkdir -p "$dir/mosquitto"
  mosquitto_passwd -c -b "$dir/mosquitto.passwords" app app-password
  mosquitto_passwd -b "$dir/mosquitto.passwords" limited app-password
  printf '%s\n' 'topic readwrite #' 'pattern read %c' 'user app' 'topic readwrite #' 'user limited' 'topic read nothing' \
    >"$dir/mosquitto.acl"
  cat >"$dir/mosquitto.conf" <<CONF
acl_file $dir/mosquitto.acl
user $(id -un)
allow_anonymous true
password_file $dir/mosquitto.passwords
persistence true
persistence_location $dir/mosquitto/
autosave_interval 1
max_queued_messages 0
max_packet_size 1048576
listener $plain 127.0.0.1
listener $secure 127.0.0.1
certfile $dir/mosquitto.crt
keyfile $dir/mosquitto.key
CONF
  launch "$(check mosquitto)" -c "$dir/mosquitto.conf"
  addresses "$plain" "$secure"
}

redis() {
  local plain secure
  plain=$(port redis) secure=$(port redis-tls)
  certificate
  mkdir -p "$dir/redis"
  # With the default, everysec, a slow fsync postpones writes to the log, and a kill loses them.
  launch redis-server --bind 127.0.0.1 --port "$plain" --dir "$dir/redis" --appendonly yes --appendfsync no --save '' \
    --tls-port "$secure" --tls-cert-file "$dir/redis.crt" --tls-key-file "$dir/redis.key" --tls-auth-clients no \
    --user app on '>app-password' '~*' '&*' +@all
  await redis-cli -e -h 127.0.0.1 -p "$plain" dbsize # fails while the log is being loaded
  addresses "$plain" "$secure"
}

# The user `limited` may only read the queues whose names start with "in". `writer` may only publish.
rabbitmq() {
  local plain secure erlang mapper
  plain=$(port rabbitmq) secure=$(port rabbitmq-tls) erlang=$(port rabbitmq-erlang) mapper=$(port rabbitmq-epmd)
  certificate
  mkdir -p "$dir/rabbitmq"
  echo '{"vhosts": [{"name": "/"}],
    "users": [{"name": "app", "password": "app-password", "tags": "administrator"},
      {"name": "limited", "password": "app-password", "tags": ""}, {"name": "writer", "password": "app-password", "tags": ""}],
    "permissions": [{"user": "app", "vhost": "/", "configure": ".*", "write": ".*", "read": ".*"},
      {"user": "limited", "vhost": "/", "configure": "^$", "write": "^$", "read": "^in"},
      {"user": "writer", "vhost": "/", "configure": "^$", "write": "^amq[.]default$", "read": "^$"}]}' >"$dir/rabbitmq.json"
  cat >"$dir/rabbitmq.config" <<CONF
[{kernel, [{inet_dist_use_interface, {127,0,0,1}}]},
 {rabbit, [{tcp_listeners, [{"127.0.0.1", $plain}]}, {ssl_listeners, [{"127.0.0.1", $secure}]},
   {ssl_options, [{certfile, "$dir/rabbitmq.crt"}, {keyfile, "$dir/rabbitmq.key"}]},
   {load_definitions, "$dir/rabbitmq.json"}, {max_message_size, 1048576},
   {handshake_timeout, 60000}, {ssl_handshake_timeout, 60000}]}].
CONF
  kind=rabbitmq-epmd launch epmd -address 127.0.0.1 -port "$mapper" # or RabbitMQ leaves a daemon behind
  kind=rabbitmq-epmd await listening "$mapper"
  launch env HOME="$dir/rabbitmq" ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT="$mapper" RABBITMQ_DIST_PORT="$erlang" \
    RABBITMQ_NODENAME=test@localhost RABBITMQ_CONFIG_FILE="$dir/rabbitmq.config" RABBITMQ_CONF_ENV_FILE=/dev/null \
    RABBITMQ_MNESIA_BASE="$dir/rabbitmq" RABBITMQ_LOG_BASE="$dir/rabbitmq" RABBITMQ_LOGS=- RABBITMQ_ALLOW_INPUT=1 \
    RABBITMQ_ENABLED_PLUGINS_FILE="$dir/rabbitmq/plugins" RABBITMQ_PLUGINS_EXPAND_DIR="$dir/rabbitmq/expand" \
    RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-noinput +S 1 +sbwt none +sbwtdcpu none +sbwtdio none' rabbitmq-server
  addresses "$plain" "$secure"
}

# Kills the server of a pid file and its children, which PostgreSQL puts in sessions of their own.
end() {
  [[ -f $1 ]] || return 0
  local pid all
  pid=$(cat "$1")
  kill -STOP "$pid" 2>/dev/null || true # so that it starts no more children
  mapfile -t all < <(echo "$pid" && pgrep -P "$pid")
  kill -KILL "${all[@]}" 2>/dev/null || true
  for pid in "${all[@]}"; do
    # A killed process is a zombie while its other threads still hold its ports.
    while grep -qs '^State:\s*[^Z[:space:]]' "/proc/$pid"/task/*/status; do sleep 0.05; done
  done
  rm -f "$1"
}

verb=${1:-}
case $verb in
install-pgtools) install_pgtools ;;
install) install ;;
check) check "$2" ;;
start | kill | stop)
  mkdir -p "$2"
  dir=$(cd "$2" && pwd) kind=${3:-}
  case $verb/$kind in
  start/kafka) kafka ;;
  start/kafka-[123]) kafka_member ;;
  start/postgres) postgres ;;
  start/mysql | start/mariadb) mysql ;;
  start/mongodb) mongodb ;;
  start/prometheus) prometheus ;;
  start/s3) s3 ;;
  start/clickhouse) clickhouse ;;
  start/nats) nats ;;
  start/mosquitto) mosquitto ;;
  start/redis) redis ;;
  start/rabbitmq) rabbitmq ;;
  kill/?*) for file in "$dir/$kind"*.pid; do end "$file"; done ;;
  stop/) for file in "$dir"/*.pid; do end "$file"; done ;;
  *) fail "the kind must be kafka, postgres, mysql, mariadb, mongodb, clickhouse, prometheus, s3," \
    "nats, mosquitto, redis or rabbitmq" ;;
  esac
  ;;
*) fail "usage: $0 install | install-pgtools | check KIND | start DIR KIND | kill DIR KIND | stop DIR" ;;
esac
