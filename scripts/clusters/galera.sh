# shellcheck shell=bash disable=SC2154 # scripts/servers sets dir and root
# MariaDB Galera: galera1, galera2 and galera3. A node that starts while no other runs creates an empty cluster.
# If two nodes were killed, start both with one command: the cluster has no majority until all have met again.

galera_nodes=(galera1 galera2 galera3)
galera_provider=/usr/lib/galera/libgalera_smm.so
nodes+=("${galera_nodes[@]}")

galera_need() { need_mariadb && "$root/scripts/need" "$galera_provider:galera-4"; }

galera_synced() {
	mariadb --no-defaults -h 127.0.0.1 -P "$(port "$1")" -u root -e "show status like 'wsrep_local_state_comment'" 2>/dev/null | grep -q Synced
}

galera_start() {
	local name=$1 home=$dir/$1 node peers='' bootstrap=--wsrep-new-cluster
	# Nodes start concurrently, and only one may create the cluster.
	exec 8<"$dir"
	flock 8
	for node in "${galera_nodes[@]}"; do
		! running "$node" || bootstrap=
		! port "$node" >/dev/null || peers+=${peers:+,}127.0.0.1:$(port "${node}_group")
	done
	if [ -n "$bootstrap" ]; then
		for node in "${galera_nodes[@]}"; do rm -rf "${dir:?}/$node/data"; done
	else
		flock -u 8
	fi
	install -m 755 "$root/scripts/clusters/galera-transfer" "$home/wsrep_sst_copy"
	# These options override those of start_mysqld.
	install -m 755 /dev/stdin "$home/run" <<-EOF
		#!/bin/sh
		PATH="$home:\$PATH" exec mariadbd "\$@" $bootstrap --skip-log-bin --performance-schema=OFF \\
			--innodb-buffer-pool-size=64M --innodb-log-file-size=16M --innodb-autoinc-lock-mode=2 \\
			--wsrep-on --wsrep-provider=$galera_provider --wsrep-cluster-address=gcomm://$peers \\
			--wsrep-node-name=$name --wsrep-node-address=127.0.0.1 --wsrep-sst-method=copy \\
			--wsrep-provider-options='gcache.size=32M;gmcast.listen_addr=tcp://127.0.0.1:$(port "${name}_group");ist.recv_addr=127.0.0.1:$(port "${name}_ist")'
	EOF
	start_mysqld "$name" "$home/run" mariadb-install-db --no-defaults --skip-test-db --innodb-log-file-size=16M
	await "$name" 120 galera_synced "$name"
	flock -u 8 # the server has inherited the file
}

for node in "${galera_nodes[@]}"; do
	eval "need_$node() { galera_need; }
		start_$node() { galera_start $node; }
		ports_$node() { echo $node ${node}_group ${node}_ist; }
		env_$node() { echo \"export OUTRIDER_TEST_GALERA_${node#galera}=mysql://root@127.0.0.1:\$(port $node)/\"; }"
done
