# shellcheck shell=bash
# A temporary Kubernetes API server without nodes or controllers.

free_port() {
	python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])'
}

# start_cluster DIRECTORY also points kubectl and helm at the new server, and at no other.
start_cluster() {
	local dir=$1 etcd_url port token
	etcd_url=http://127.0.0.1:$(free_port) port=$(free_port) token=$(openssl rand -hex 16)
	openssl genrsa -out "$dir/accounts.key" 2048
	echo "$token,test,test,system:masters" >"$dir/tokens.csv"
	etcd --data-dir "$dir/etcd" --listen-client-urls "$etcd_url" --advertise-client-urls "$etcd_url" \
		--listen-peer-urls http://127.0.0.1:0 >"$dir/etcd.log" 2>&1 &
	kube-apiserver --etcd-servers "$etcd_url" --cert-dir "$dir" --token-auth-file "$dir/tokens.csv" \
		--bind-address 127.0.0.1 --advertise-address 127.0.0.1 --secure-port "$port" --endpoint-reconciler-type none \
		--service-cluster-ip-range 10.0.0.0/24 --service-account-issuer https://127.0.0.1 \
		--service-account-key-file "$dir/accounts.key" --service-account-signing-key-file "$dir/accounts.key" \
		>"$dir/apiserver.log" 2>&1 &

	unset "${!HELM_@}" "${!KUBERNETES_@}"
	export KUBECONFIG=$dir/kubeconfig KUBECACHEDIR=$dir/cache
	cat >"$KUBECONFIG" <<-END
		clusters: [{name: test, cluster: {server: "https://127.0.0.1:$port", certificate-authority: apiserver.crt}}]
		users: [{name: test, user: {token: "$token"}}]
		contexts: [{name: test, context: {cluster: test, user: test, namespace: shop}}]
		current-context: test
	END
	eventually curl -fsS --cacert "$dir/apiserver.crt" -H "Authorization: Bearer $token" "https://127.0.0.1:$port/readyz"
	kubectl create namespace shop
	kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted
	kubectl create serviceaccount default
}

# define_monitoring_kind KIND registers a resource of the Prometheus Operator, without its schema.
define_monitoring_kind() {
	local plural=${1,,}s
	jq -n --arg kind "$1" --arg plural "$plural" '{
		apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition",
		metadata: {name: "\($plural).monitoring.coreos.com"},
		spec: {group: "monitoring.coreos.com", scope: "Namespaced", names: {$kind, $plural}, versions: [{
			name: "v1", served: true, storage: true,
			schema: {openAPIV3Schema: {type: "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}' | kubectl create -f -
	eventually kubectl get "$plural"
}

# complete_job NAME reports success, as the job controller would.
complete_job() {
	kubectl patch job "$1" --subresource status --type merge --patch "$(jq -n '(now | todate) as $now | {status: {
		succeeded: 1, startTime: $now, completionTime: $now,
		conditions: [{type: ("SuccessCriteriaMet", "Complete"), status: "True"}]}}')"
}
