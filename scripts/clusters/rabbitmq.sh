# shellcheck shell=bash disable=SC2154 # scripts/servers sets dir and unprivileged
# A RabbitMQ 4 cluster: scripts/servers up rabbitmq1 rabbitmq2 rabbitmq3
# The nodes share Erlang's port mapper, epmd. It starts with the first node, and runs until it is stopped by name.
nodes+=(rabbitmq1 rabbitmq2 rabbitmq3 epmd)

need_epmd() {
	mkdir -p "$dir/epmd"
	install_conda epmd rabbitmq-server rabbitmq-server=4
}

start_epmd() {
	drop_root nobody
	launch epmd "${unprivileged[@]}" "$dir/epmd/lib/bin/epmd" -address 127.0.0.1 -port "$(port epmd)"
	await epmd 20 accepts "$(port epmd)"
}

env_epmd() { :; }

need_rabbitmq_node() { need_epmd && { running epmd || settle_ports epmd; }; }

start_rabbitmq_node() {
	local name=$1 home=$dir/$1 lib=$dir/epmd/lib
	(flock 8 && start epmd 8>&-) 8>"$dir/epmd/lock" # the nodes start concurrently
	drop_root nobody
	cat >"$home/rabbitmq.conf" <<-EOF
		listeners.tcp.1 = 127.0.0.1:$(port "$name")
		default_user = outrider
		default_pass = outrider-secret
		cluster_formation.peer_discovery_backend = classic_config
		cluster_formation.classic_config.nodes.1 = rabbitmq1@localhost
		cluster_formation.classic_config.nodes.2 = rabbitmq2@localhost
		cluster_formation.classic_config.nodes.3 = rabbitmq3@localhost
		disk_free_limit.absolute = 50MB
		log.console = true
		log.file = false
	EOF
	: >"$home/plugins"
	echo outrider >"$home/.erlang.cookie"
	chmod 600 "$home/.erlang.cookie"
	[ "$(id -u)" != 0 ] || chown nobody: "$home" "$home/.erlang.cookie"
	# ERL_AFLAGS also applies to the temporary Erlang nodes that RabbitMQ starts for peer discovery.
	launch "$name" "${unprivileged[@]}" env HOME="$home" RABBITMQ_CONFIG_FILE="$home/rabbitmq.conf" \
		RABBITMQ_NODENAME="$name@localhost" RABBITMQ_DIST_PORT="$(port "${name}_nodes")" \
		RABBITMQ_MNESIA_BASE="$home/data" RABBITMQ_LOG_BASE="$home" RABBITMQ_ENABLED_PLUGINS_FILE="$home/plugins" \
		ERL_AFLAGS='-kernel inet_dist_use_interface {127,0,0,1} +sbwt none +sbwtdcpu none +sbwtdio none' \
		ERL_EPMD_PORT="$(port epmd)" ERL_EPMD_ADDRESS=127.0.0.1 PATH="$lib/bin:$PATH" "$lib/lib/rabbitmq/sbin/rabbitmq-server"
	await "$name" 180 grep -qs 'Server startup complete' "$home/log"
}

for node in rabbitmq1 rabbitmq2 rabbitmq3; do
	eval "need_$node() { need_rabbitmq_node; }
		start_$node() { start_rabbitmq_node $node; }
		ports_$node() { echo $node ${node}_nodes; }
		env_$node() { echo \"export OUTRIDER_TEST_${node^^}=amqp://outrider:outrider-secret@127.0.0.1:\$(port $node)/\"; }"
done
