# shellcheck shell=bash disable=SC2154 # scripts/servers sets dir
# A Kafka cluster: scripts/servers up kafka1 kafka2 kafka3
# Each node is a broker and a controller. A test can separate the nodes, because each has its own hosts file,
# and they connect to each other through the proxies that the ports file names, if any. Clients connect directly.
nodes+=(kafka1 kafka2 kafka3)

kafka_peer() { echo "$1:$(port "$1_$2_proxy" || port "$1_$2")"; }

# Every node's configuration has the ports of all controllers.
need_kafka_node() {
	local key
	for key in kafka{1,2,3}_controller; do
		port "$key" >/dev/null || choose_port "$key"
	done
	mkdir -p "$dir/kafka"
	need_kafka
}

start_kafka_node() {
	local name=$1 home=$dir/$1 log=-Dorg.slf4j.simpleLogger
	local java=("$(java_bin)" -Xmx320m -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$dir/kafka/lib/*"
		-Djdk.net.hosts.file="$home/hosts" -Dsun.net.inetaddr.ttl=0 -Dsun.net.inetaddr.negative.ttl=0)
	echo "127.0.0.1 kafka1 kafka2 kafka3 localhost $HOSTNAME" >"$home/hosts"
	cat >"$home/server.properties" <<-EOF
		process.roles=broker,controller
		node.id=${name#kafka}
		controller.quorum.voters=1@$(kafka_peer kafka1 controller),2@$(kafka_peer kafka2 controller),3@$(kafka_peer kafka3 controller)
		listeners=CLIENTS://127.0.0.1:$(port "$name"),NODES://127.0.0.1:$(port "${name}_nodes"),CONTROLLER://127.0.0.1:$(port "${name}_controller")
		advertised.listeners=CLIENTS://127.0.0.1:$(port "$name"),NODES://$(kafka_peer "$name" nodes),CONTROLLER://$(kafka_peer "$name" controller)
		listener.security.protocol.map=CLIENTS:PLAINTEXT,NODES:PLAINTEXT,CONTROLLER:PLAINTEXT
		controller.listener.names=CONTROLLER
		inter.broker.listener.name=NODES
		log.dirs=$home/data
		auto.create.topics.enable=false
		default.replication.factor=3
		min.insync.replicas=2
		log.cleaner.dedupe.buffer.size=16777216
		broker.heartbeat.interval.ms=500
		broker.session.timeout.ms=5000
		leader.imbalance.check.interval.seconds=2
	EOF
	if [ ! -e "$home/data/meta.properties" ]; then
		rm -rf "$home/data"
		"${java[@]}" kafka.tools.StorageTool format --config "$home/server.properties" --cluster-id b3V0cmlkZXItdGVzdHMwMA \
			>"$home/format.log" 2>&1 || {
			cat "$home/format.log" >&2
			return 1
		}
	fi
	launch "$name" "${java[@]}" "$log.defaultLogLevel=warn" "$log.log.kafka.server.KafkaRaftServer=info" \
		kafka.Kafka "$home/server.properties"
	await "$name" 180 grep -qs 'Kafka Server started' "$home/log"
}

for node in kafka1 kafka2 kafka3; do
	eval "need_$node() { need_kafka_node; }
		start_$node() { start_kafka_node $node; }
		ports_$node() { echo $node ${node}_nodes ${node}_controller; }
		env_$node() { echo \"export OUTRIDER_TEST_${node^^}=127.0.0.1:\$(port $node)\"; }"
done
