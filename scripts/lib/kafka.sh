# scripts/lib/kafka.sh: the programs of Apache Kafka, from Maven, and its nodes as processes.
# Why: Debian has no Kafka. A broker needs only the jars of one artifact, and Java. The tests start many, so
# what can be done once for all of them is done when a version is fetched (kafka_rehearse).
# Sourced, not run, from the repository's root.
# Invariants: (1) In build/kafka/VERSION, tool/KafkaTool.class is made last: with it, all is there. (2) A process
# is signalled only if its command line names the node's own file, since process ids are used again.
# shellcheck shell=bash

. scripts/lib/toolchain.sh

KAFKA_VERSIONS='4.4.0 3.9.2' # the first is the default; SCRAM with Debian's librdkafka needs the second
KAFKA_COPY=org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies
KAFKA_JVM=(-Xms64m -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -Xlog:disable -Xlog:all=error:stderr)
KAFKA_READY_S=120 # a machine may be busy with the whole test suite

kafka_die() { # STATUS TEXT...
    printf 'scripts/kafka: %s\n' "${*:2}" >&2
    exit "$1"
}

# kafka_failed STATUS VERSION TEXT NODE...: ends the script after a failed start. The logs are copied, because the
# next start, or the end of the cluster's owner, deletes the folder that has them.
kafka_failed() {
    local n kept
    kept=$PWD/build/kafka/failed/$2-$(date -u +%Y%m%dT%H%M%S)-$BASHPID
    mkdir -p "$kept"
    for n in "${@:4}"; do cp "$dir/$n/log" "$kept/$n.log"; done
    kafka_die "$1" "$3. The logs are in $kept."
}

# ---- the programs ----

# kafka_get VERSION: downloads and prepares it, unless that is done.
kafka_get() (
    home=build/kafka/$1
    [[ " $KAFKA_VERSIONS " == *" $1 "* ]] ||
        kafka_die 64 "version \"$1\" is unknown here; take one of: $KAFKA_VERSIONS."
    [[ ! -f $home/tool/KafkaTool.class || tests/kafka/KafkaTool.java -nt $home/tool/KafkaTool.class ]] || exit 0
    toolchain_need java maven
    mkdir -p "$home"
    exec 9>"$home/lock"
    flock 9 # two tests may want it at once
    if [[ ! -d $home/libs ]]; then
        printf 'Getting Kafka %s from Maven, once; it takes a minute.\n' "$1" >&2
        rm -rf "$home/part"
        mvn -q -B -C -Dstyle.color=never -f tests/kafka/pom.xml validate "$KAFKA_COPY" -Dkafka.version="$1" \
            -DincludeScope=runtime -DoutputDirectory="$PWD/$home/part" </dev/null >&2 ||
            kafka_die 69 "Maven could not get Kafka $1; it says why above. A test has no network, so first run:" \
                "scripts/kafka fetch $1"
        mv "$home/part" "$home/libs"
    fi
    [[ -d $home/formatted ]] || kafka_rehearse "$1" || kafka_failed 69 "$1" "Kafka $1 does not run here: $why" 1
    strict=()
    [[ ! $(javac -version 2>&1) =~ javac\ 25 ]] || strict=(-Werror) # Another version may warn about more.
    [[ $home/tool/KafkaTool.class -nt tests/kafka/KafkaTool.java ]] ||
        javac -Xlint:all "${strict[@]}" -cp "$home/libs/*" -d "$home/tool" tests/kafka/KafkaTool.java >&2 ||
        kafka_die 69 "tests/kafka/KafkaTool.java does not compile; javac says why above."
)

# kafka_java VERSION: sets java, to which a class and its arguments are added.
kafka_java() {
    command -v java >/dev/null || toolchain_need java
    java=(java "${KAFKA_JVM[@]}" -XX:SharedArchiveFile="$PWD/build/kafka/$1/classes.jsa"
        -cp "$PWD/build/kafka/$1/libs/*")
}

# kafka_rehearse VERSION: the first life of a broker leaves what makes the later ones quick: a formatted folder
# for data (Kafka's program for that takes half as long as a start), and its loaded classes as a file that the JVM
# maps into memory, which halves a start.
kafka_rehearse() {
    local home=$PWD/build/kafka/$1 version=$1 nodes=1 host=127.0.0.1 sasl=false tls=false acl=false
    local -a settings=() java
    local -A at
    dir=$home/rehearsal
    rm -rf "$dir" "$home/classes.jsa"
    kafka_java "$1"
    kafka_plan
    kafka_storage_tool "$(kafka_id)" || return 1
    cp -r "$dir/1/data" "$dir/formatted"
    java=("${java[@]/-XX:SharedArchiveFile=/-XX:ArchiveClassesAtExit=}")
    trap 'kafka_end KILL 0 1' EXIT
    kafka_launch 1
    kafka_await 1 || return 1
    kafka_end TERM 300 1 # it writes the file now
    mv "$dir/formatted" "$home/"
    rm -rf "$dir"
}

# kafka_storage_tool CLUSTER_ID: formats the data folder of node 1. On failure why says more.
kafka_storage_tool() {
    "${java[@]}" kafka.tools.StorageTool format --cluster-id="$1" -c "$dir/1/properties" >"$dir/1/log" 2>&1 && return
    why="its storage tool failed: $(tail -n 1 "$dir/1/log")"
    return 1
}

# kafka_id: 16 random bytes, as Kafka writes them. No id begins with "-", which programs take for an option.
kafka_id() {
    local id=+
    while [[ $id == +* ]]; do id=$(head -c 16 /dev/urandom | base64); done
    id=${id//+/-}
    id=${id//\//_}
    printf '%s' "${id%==}"
}

# ---- a cluster: dir, version, nodes, host, sasl, tls, acl and settings are the caller's ----

KAFKA_PORT_MIN=32001 # above those of the end-to-end tests, below those of outgoing connections
KAFKA_PORT_MAX=32767
kafka_port=$((KAFKA_PORT_MIN + $$ * 20 % 760)) # neighbours in time begin elsewhere

kafka_take_port() { # sets port
    local tries
    for ((tries = 0; tries < KAFKA_PORT_MAX - KAFKA_PORT_MIN; tries++)); do
        port=$kafka_port
        kafka_port=$((port < KAFKA_PORT_MAX ? port + 1 : KAFKA_PORT_MIN))
        (exec 3<>"/dev/tcp/$host/$port") 2>/dev/null || return 0
    done
    kafka_die 69 "no port from $KAFKA_PORT_MIN to $KAFKA_PORT_MAX is free."
}

# kafka_plan: chooses ports and writes the nodes' files. Sets at[LISTENER], the addresses for clients.
kafka_plan() {
    local n name port voters='' protocols='' before_port=$host
    [[ $host != *:* ]] || before_port=[$host]
    local -A listen=()
    local -a names=(PLAINTEXT)
    ! $sasl || names+=(SASL_PLAINTEXT)
    ! $tls || names+=(SSL)
    ! $sasl || ! $tls || names+=(SASL_SSL)
    for name in "${names[@]}"; do protocols+=,$name:$name; done
    at=()
    for ((n = 1; n <= nodes; n++)); do
        for name in "${names[@]}"; do
            kafka_take_port
            listen[$n]+=${listen[$n]:+,}$name://$before_port:$port
            at[$name]+=${at[$name]:+,}$before_port:$port
        done
        kafka_take_port
        voters+=${voters:+,}$n@$before_port:$port
        listen[controller$n]=CONTROLLER://$before_port:$port
    done
    for ((n = 1; n <= nodes; n++)); do
        mkdir -p "$dir/$n"
        {
            cat <<END
process.roles=broker,controller
node.id=$n
broker.rack=rack$n
controller.quorum.voters=$voters
controller.listener.names=CONTROLLER
listeners=${listen[$n]},${listen[controller$n]}
advertised.listeners=${listen[$n]}
listener.security.protocol.map=CONTROLLER:PLAINTEXT$protocols
inter.broker.listener.name=PLAINTEXT
log.dirs=$dir/$n/data
auto.create.topics.enable=false
default.replication.factor=$nodes
min.insync.replicas=$(((nodes + 1) / 2))
offsets.topic.num.partitions=1
offsets.topic.replication.factor=$nodes
transaction.state.log.num.partitions=1
transaction.state.log.replication.factor=$nodes
transaction.state.log.min.isr=$(((nodes + 1) / 2))
group.initial.rebalance.delay.ms=0
# Retention and compaction act within a second or two, so that tests can wait for them.
log.initial.task.delay.ms=500
log.retention.check.interval.ms=1000
log.cleaner.backoff.ms=500
log.cleaner.dedupe.buffer.size=4194304
END
            # A node that was killed may come back only when its session has ended.
            printf '%s\n' "broker.session.timeout.ms=$((nodes * 1000 + 2000))" broker.heartbeat.interval.ms=500
            [[ $nodes -eq 1 ]] ||
                printf '%s\n' controller.quorum.election.timeout.ms=1000 controller.quorum.fetch.timeout.ms=2000
            ! $sasl || kafka_sasl_settings
            ! $tls || printf '%s\n' ssl.keystore.type=PEM "ssl.keystore.location=$dir/server.pem"
            ! $acl || printf '%s\n' super.users=User:ANONYMOUS \
                authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
            [[ ${#settings[@]} -eq 0 ]] || printf '%s\n' "${settings[@]}"
        } >"$dir/$n/properties"
    done
}

KAFKA_USER=dunlin KAFKA_PASSWORD=dunlin-secret

kafka_sasl_settings() {
    local listener module=org.apache.kafka.common.security
    printf 'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n'
    for listener in sasl_plaintext sasl_ssl; do
        printf 'listener.name.%s.%s.sasl.jaas.config=%s required%s;\n' \
            "$listener" plain "$module.plain.PlainLoginModule" " user_$KAFKA_USER=\"$KAFKA_PASSWORD\"" \
            "$listener" scram-sha-256 "$module.scram.ScramLoginModule" '' \
            "$listener" scram-sha-512 "$module.scram.ScramLoginModule" ''
    done
}

# kafka_certificate: one that is its own authority, for the addresses of this cluster.
kafka_certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 30 -subj /CN=kafka \
        -addext "subjectAltName=DNS:localhost,IP:127.0.0.1,IP:$host" \
        -keyout "$dir/key.pem" -out "$dir/ca.pem" 2>"$dir/openssl.log" ||
        kafka_die 69 "openssl could not make a certificate: $(tail -n 1 "$dir/openssl.log")"
    cat "$dir/key.pem" "$dir/ca.pem" >"$dir/server.pem"
}

kafka_format() { # NODE CLUSTER_ID
    cp -r "build/kafka/$version/formatted" "$dir/$1/data"
    printf 'version=1\ncluster.id=%s\nnode.id=%s\n' "$2" "$1" >"$dir/$1/data/meta.properties"
}

# kafka_pid NODE: sets pid; false if it does not run.
kafka_pid() {
    pid=$(cat "$dir/$1/pid" 2>/dev/null) && [[ -n $pid ]] &&
        grep -aqsF -- "$dir/$1/properties" "/proc/$pid/cmdline"
}

# kafka_launch NODE: it outlives this script, and does not hold the lock that is on 9. `said` is how much of the
# log is from earlier lives.
kafka_launch() {
    touch "$dir/$1/log"
    stat -c %s "$dir/$1/log" >"$dir/$1/said"
    setsid "${java[@]}" -Dorg.slf4j.simpleLogger.showDateTime=true \
        -Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS \
        kafka.Kafka "$dir/$1/properties" </dev/null >>"$dir/$1/log" 2>&1 9<&- &
    printf '%s\n' $! >"$dir/$1/pid"
    disown # else bash tells how it ended
}

kafka_said() { # NODE REGEX: the lines of its present life that match
    tail -c "+$(($(cat "$dir/$1/said") + 1))" "$dir/$1/log" | grep -E "$2"
}

# kafka_await NODE...: until they serve. Only for nodes that this script has launched. On failure why says more.
kafka_await() {
    local n end=$((SECONDS + KAFKA_READY_S))
    for n in "$@"; do
        until kafka_said "$n" 'Kafka Server started' >/dev/null; do
            if ! kill -0 "$(cat "$dir/$n/pid")" 2>/dev/null; then
                why=$(kafka_said "$n" 'Exception|ERROR|rror:' | grep -v '^\s*at ' | tail -n 1)
                why="node $n ended: ${why:-$(tail -n 1 "$dir/$n/log")}"
                return 1
            elif [[ $SECONDS -ge $end ]]; then
                why="node $n does not serve after $KAFKA_READY_S s; do enough of the others run?"
                return 1
            fi
            sleep 0.05
        done
    done
}

# kafka_end SIGNAL SECONDS NODE...: and SIGKILL for those that are still there after that time.
kafka_end() {
    local signal=$1 end=$((SECONDS + $2)) n pid
    local -a pids=()
    shift 2
    for n in "$@"; do
        kafka_pid "$n" || continue
        pids+=("$pid")
        kill "-$signal" "$pid" 2>/dev/null || true
        kill -CONT "$pid" 2>/dev/null || true # it may be frozen
    done
    for pid in "${pids[@]}"; do
        until kafka_gone "$pid"; do
            [[ $SECONDS -lt $end ]] || kill -KILL "$pid" 2>/dev/null || true
            sleep 0.02
        done
    done
}

# kafka_gone PID: no thread of it is left that could hold a port or a file. It may stay as a zombie where nobody
# collects orphans, as in some containers.
kafka_gone() {
    local -a threads=("/proc/$1/task/"*)
    [[ ! -d /proc/$1 || (${#threads[@]} -eq 1 && $(cat "/proc/$1/stat" 2>/dev/null) != *') '[^Z]' '*) ]]
}
