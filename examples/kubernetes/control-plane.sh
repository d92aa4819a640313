#!/bin/bash
# Runs a Kubernetes control plane whose state is in an etcd-mesos cluster. See docs/kubernetes.md for the variables.
#
# It keeps nothing on this host, so Marathon can restart it anywhere. But a new task needs etcd's scheduler for its
# certificate, so every program is restarted in place.
set -euo pipefail

fail() {
  printf 'control-plane: %s\n' "$*" >&2
  exit 2
}

name=${ETCD_MESOS_FRAMEWORK_NAME:-disabled}
events_name=${KUBE_EVENTS_FRAMEWORK_NAME:-}
secrets=${KUBE_SECRETS_DIR:-secrets}
api_port=${PORT_API:-6443}
etcd_url=http://127.0.0.1:${PORT_ETCD:-2379}
status_port=${PORT_PROXY:-23481}
events_url=http://127.0.0.1:${PORT_EVENTS:-2479}
events_status_port=${PORT_EVENTSPROXY:-2481}
tunnel_ports=(--agent-port="${PORT_TUNNEL:-8132}" --admin-port="${PORT_TUNNELADMIN:-8133}"
  --health-port="${PORT_TUNNELHEALTH:-8134}")
service_range=${KUBE_SERVICE_CLUSTER_IP_RANGE:-10.96.0.0/12}
pod_range=${KUBE_POD_IP_RANGE:-10.244.0.0/16}
read -ra apiserver_args <<<"${KUBE_APISERVER_ARGS:-}"
read -ra controller_args <<<"${KUBE_CONTROLLER_MANAGER_ARGS:-}"
read -ra scheduler_args <<<"${KUBE_SCHEDULER_ARGS:-}"
prefix=${KUBE_ETCD_PREFIX:-/registry}
for argument in "${apiserver_args[@]}"; do
  [ "${previous:-}" != --etcd-prefix ] || prefix=$argument
  [[ $argument != --etcd-prefix=* ]] || prefix=${argument#*=}
  previous=$argument
done
# Mesos fetches the Kubernetes programs into the sandbox.
PATH=$PWD:$PATH

[ "$name" != disabled ] ||
  fail 'set ETCD_MESOS_FRAMEWORK_NAME to the name of an etcd-mesos framework; there is no built-in etcd'
for file in ca.crt ca.key service-account.key apiserver.pem controller-manager.pem scheduler.pem; do
  grep -qsI -e '-----BEGIN' "$secrets/$file" ||
    fail "$secrets/$file is missing, unreadable or not in PEM format. Provide the files that this cluster was" \
      'created with, because new ones would invalidate every token. For a new cluster, run make-secrets.sh.' \
      'To deliver them to the agents, run: etcd-mesos deliver --config DIRECTORY'
done
if [ -e "$secrets/service-name" ] && [ -n "${MARATHON_APP_ID:-}" ]; then
  [ "$(<"$secrets/service-name")" = "$MARATHON_APP_ID" ] ||
    fail "the keys in $secrets belong to the service $(<"$secrets/service-name"), not to $MARATHON_APP_ID. Make its" \
      'own keys and options with npm run package and --kubernetes-name NAME, and run: etcd-mesos deliver --config DIRECTORY'
fi
# The name goes into every encrypted value, so an undo can tell this key from any other.
key_name=
if [ -e "$secrets/encryption.key" ] || [ -L "$secrets/encryption.key" ]; then
  key=$(tr -d '\r\n' <"$secrets/encryption.key") && [[ $key =~ ^[A-Za-z0-9+/]{43}=$ ]] ||
    fail "$secrets/encryption.key is unreadable, or does not hold 32 bytes in base64"
  key_name=$(printf %s "$key" | sha256sum | cut -c -16)
fi
for program in etcd-mesos kube-apiserver kube-controller-manager kube-scheduler; do
  command -v "$program" >/dev/null || fail "$program is neither in $PWD nor in PATH"
done
! command -v konnectivity-server >/dev/null || for port in "${tunnel_ports[@]#*=}"; do
  ((port >= 1024 && port <= 49151)) || fail "Konnectivity takes only ports from 1024 to 49151, but was given $port"
done

# The kubeconfig files name the secrets by relative paths, so that the directory's name needs no quoting.
mkdir -p config
ln -sfn "$(realpath -- "$secrets")" config/secrets
for component in apiserver controller-manager scheduler; do
  cat >"config/$component.yaml" <<END
apiVersion: v1
kind: Config
current-context: local
contexts: [{ name: local, context: { cluster: local, user: local } }]
clusters: [{ name: local, cluster: { server: "https://127.0.0.1:$api_port", certificate-authority: secrets/ca.crt } }]
users: [{ name: local, user: { client-certificate: secrets/$component.pem, client-key: secrets/$component.pem } }]
END
done

# Aggregated APIs take a user's name from whoever has exactly this certificate. They would be wrong to trust our whole CA
# for that, because it also signs for nodes and users.
sed '/BEGIN CERTIFICATE/,/END CERTIFICATE/!d; /END CERTIFICATE/q' "$secrets/apiserver.pem" >config/front-proxy.crt

# Lets SIGTERM stop the job that calls this, and SIGUSR1 kill it. The job ends only after its programs.
end_on_signals() {
  trap 'kill $(jobs -p) 2>/dev/null || true; wait; exit 0' TERM
  trap 'kill -KILL $(jobs -p) 2>/dev/null || true; wait 2>/dev/null; exit 0' USR1
}

# Runs a program until this job is ended, or a proxy has found a new epoch. Gives up on bad options or a port in use.
# kube-apiserver has no exit code for these, so it is given up if its first three starts all fail at once.
keep_running() {
  local starts=0 refusals=0 since
  end_on_signals
  while :; do
    since=$SECONDS starts=$((starts + 1))
    "$@" &
    wait $! && code=0 || code=$?
    ((code != 1 || SECONDS - since > 10)) || refusals=$((refusals + 1))
    case $1:$code:$starts:$refusals in etcd-mesos:[24]:* | etcd-mesos:15:* | kube-apiserver:1:3:3) exit "$code" ;; esac
    printf 'control-plane: %s exited with %s and is restarted\n' "$1" "$code" >&2
    sleep 1
  done
}

# start_proxy NAME CLIENT_URL STATUS_PORT [FLAG]. Waits until the proxy is ready, because kube-apiserver would give up.
start_proxy() {
  keep_running etcd-mesos proxy --framework-name="$1" --data-dir="$proxy_dir" \
    --listen-client-urls="$2" --listen-metrics-urls="http://127.0.0.1:$3" "${@:4}" &
  proxies[$3]=$!
  until etcd-mesos proxy status --proxy="127.0.0.1:$3" >/dev/null 2>&1; do
    kill -0 $! 2>/dev/null || fail "the proxy for $1 cannot start"
    sleep 0.2
  done
}

# claim_prefix CLIENT_URL STATUS_PORT writes config/claim.json. It waits for etcd, and fails if the proxy has ended.
claim_prefix() {
  while kill -0 "${proxies[$2]}" 2>/dev/null; do
    etcd-mesos control-plane claim --endpoint="$1" --prefix="$prefix" --secrets="$secrets" \
      --encryption-key-name="$key_name" --take-over="${KUBE_TAKE_OVER_PREFIX:-}" >config/claim.json &
    components=($!)
    wait $! && code=0 || code=$?
    components=()
    ((code != 0)) || return 0
    ((code != 2)) || exit 2
    sleep 1
  done
  return 1
}

# Lets a holder of bootstrap.pem get a node's certificate, open a tunnel and find the cluster's DNS. Lets a node renew its
# certificate, run kube-proxy and delete itself. This is repeated, because etcd may be restored to an earlier state.
admit_nodes() {
  end_on_signals
  kubectl=(kubectl --kubeconfig=config/apiserver.yaml --cache-dir=config/cache --request-timeout=30s)
  while :; do
    "${kubectl[@]}" auth reconcile --filename=config/nodes.yaml &>config/nodes.log &
    wait $! && { "${kubectl[@]}" apply --validate=false --filename=config/account.yaml &>config/nodes.log & wait $!; } &&
      pause=600 || pause=2
    [ "$pause" = 600 ] || printf 'control-plane: cannot admit nodes yet: %s\n' "$(tail -n 1 config/nodes.log)" >&2
    sleep "$pause" &
    wait $!
  done
}
echo '---
{ apiVersion: v1, kind: ServiceAccount, metadata: { namespace: kube-system, name: etcd-mesos-tunnel } }' >config/account.yaml
rbac='apiVersion: rbac.authorization.k8s.io/v1'
{
  echo "---
  { $rbac, kind: ClusterRole, metadata: { name: 'etcd-mesos:node-leaver' },
    rules: [{ apiGroups: [''], resources: [nodes], verbs: [delete] }] }
---
  { $rbac, kind: Role, metadata: { namespace: kube-system, name: 'etcd-mesos:new-node' }, rules: [
    { apiGroups: [''], resources: [serviceaccounts/token], resourceNames: [etcd-mesos-tunnel], verbs: [create] },
    { apiGroups: [''], resources: [services], resourceNames: [kube-dns], verbs: [get] }] }
---
  { $rbac, kind: RoleBinding, metadata: { namespace: kube-system, name: 'etcd-mesos:new-node' },
    subjects: [{ kind: Group, name: 'etcd-mesos:new-nodes' }], roleRef: { kind: Role, name: 'etcd-mesos:new-node' } }"
  while read -r group role; do
    echo "---
    { $rbac, kind: ClusterRoleBinding, metadata: { name: 'etcd-mesos:${role##*:}' },
      subjects: [{ kind: Group, name: '$group' }], roleRef: { kind: ClusterRole, name: '$role' } }"
  done
} >config/nodes.yaml <<END
etcd-mesos:new-nodes system:node-bootstrapper
etcd-mesos:new-nodes system:certificates.k8s.io:certificatesigningrequests:nodeclient
system:nodes system:certificates.k8s.io:certificatesigningrequests:selfnodeclient
system:nodes system:node-proxier
system:nodes etcd-mesos:node-leaver
END

# kube-apiserver needs etcd while it shuts down, so the proxies stop last.
stop_all() {
  for job in "${components[@]}" "${proxies[@]}" $tunnel $keeper $hand_over; do
    if kill "$job" 2>/dev/null; then wait "$job" || true; fi
  done
  [ -z "$private_dir" ] || rm -rf -- "$private_dir"
}
components=()
# By status port.
proxies=()
tunnel=
keeper=
hand_over=
private_dir=
proxy_dir=proxy
# A node on this agent hides /dev/shm from its pods.
make_private_dir() { mktemp -d -p /dev/shm 2>/dev/null || mktemp -d; }
# With a token, a proxy has a key and lends it to every client. So its files and its socket are private, and stay out
# of the sandbox, which Mesos lets people browse.
if [ -n "${ETCD_MESOS_PROXY_TOKEN_FILE:-}" ]; then
  private_dir=$(make_private_dir)
  proxy_dir=$private_dir
  etcd_url=unix://$private_dir/etcd.sock
  events_url=unix://$private_dir/events.sock
fi
trap stop_all EXIT
trap 'exit 0' TERM INT

# This comes first, because an update may be meant for a control plane that gets no further.
if [ -n "${KUBE_MARATHON_URL:-}" ] && [ -n "${MARATHON_APP_ID:-}" ] && [ -n "${MESOS_TASK_ID:-}" ]; then
  keep_running etcd-mesos control-plane hand-over --marathon="$KUBE_MARATHON_URL" --app="$MARATHON_APP_ID" \
    --task="$MESOS_TASK_ID" --api="https://127.0.0.1:$api_port" &
  hand_over=$!
fi

optional_args=()
if [ -n "$events_name" ]; then
  # The other sources name the main cluster.
  [ -n "${ETCD_MESOS_MASTER:-}" ] || [ -z "${ETCD_MESOS_SCHEDULER:-}${ETCD_MESOS_DISCOVERY_SRV:-}" ] ||
    fail 'KUBE_EVENTS_FRAMEWORK_NAME needs ETCD_MESOS_MASTER, because the master finds that framework by its name'
  ETCD_MESOS_SCHEDULER='' ETCD_MESOS_DISCOVERY_SRV='' start_proxy "$events_name" "$events_url" "$events_status_port"
  claim_prefix "$events_url" "$events_status_port" || fail "the proxy for $events_name has ended"
  optional_args+=("--etcd-servers-overrides=/events#$events_url")
fi
# With identity, Secrets that were stored before there was a key stay readable.
if [ -n "$key_name" ]; then
  encryption=${private_dir:=$(make_private_dir)}/encryption.yaml
  cat >"$encryption" <<END
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources: [{ resources: [secrets], providers: [{ secretbox: { keys: [{ name: "$key_name", secret: "$key" }] } }, { identity: {} }] }]
END
  optional_args+=("--encryption-provider-config=$encryption")
fi
[ "${LIBPROCESS_IP:-0.0.0.0}" = 0.0.0.0 ] || optional_args+=("--advertise-address=$LIBPROCESS_IP")

# This host has no route to Services and pods, so kube-apiserver reaches them through tunnels that the nodes open.
if command -v konnectivity-server >/dev/null; then
  socket=${private_dir:=$(make_private_dir)}/tunnel.sock
  cat >config/egress.yaml <<END
apiVersion: apiserver.k8s.io/v1beta1
kind: EgressSelectorConfiguration
egressSelections: [{ name: cluster, connection: { proxyProtocol: GRPC, transport: { uds: { udsName: "$socket" } } } }]
END
  optional_args+=(--egress-selector-config-file=config/egress.yaml)
  keep_running konnectivity-server --uds-name="$socket" --server-port=0 "${tunnel_ports[@]}" --v=0 \
    --health-bind-address=127.0.0.1 --cluster-cert="$secrets/apiserver.pem" --cluster-key="$secrets/apiserver.pem" \
    --agent-namespace=kube-system --agent-service-account=etcd-mesos-tunnel --authentication-audience=tunnel \
    --kubeconfig=config/apiserver.yaml --proxy-strategies=destHost,default --keepalive-time=10s &
  tunnel=$!
else
  printf 'control-plane: konnectivity-server is neither in %s nor in PATH, so %s\n' "$PWD" \
    'webhooks and aggregated APIs work only if this host has a route to Services' >&2
fi

command -v kubectl >/dev/null ||
  printf 'control-plane: kubectl is neither in %s nor in PATH, so new nodes cannot join\n' "$PWD" >&2

node_flags=(--api="https://127.0.0.1:$api_port" --secrets="$secrets" --master="${ETCD_MESOS_MASTER:-}")

start_components() {
  keep_running kube-apiserver --etcd-servers="$etcd_url" --etcd-prefix="$prefix" \
    --secure-port="$api_port" --service-cluster-ip-range="$service_range" --shutdown-send-retry-after \
    --tls-cert-file="$secrets/apiserver.pem" --tls-private-key-file="$secrets/apiserver.pem" \
    --kubelet-client-certificate="$secrets/apiserver.pem" --kubelet-client-key="$secrets/apiserver.pem" \
    --client-ca-file="$secrets/ca.crt" --authorization-mode=Node,RBAC --enable-admission-plugins=NodeRestriction \
    --allow-privileged --kubelet-preferred-address-types=InternalIP,Hostname,InternalDNS,ExternalDNS,ExternalIP \
    --proxy-client-cert-file="$secrets/apiserver.pem" --proxy-client-key-file="$secrets/apiserver.pem" \
    --requestheader-client-ca-file=config/front-proxy.crt --requestheader-username-headers=X-Remote-User \
    --requestheader-group-headers=X-Remote-Group --requestheader-extra-headers-prefix=X-Remote-Extra- \
    --enable-bootstrap-token-auth --service-account-issuer=https://kubernetes.default.svc.cluster.local \
    --service-account-jwks-uri=https://kubernetes.default.svc.cluster.local/openid/v1/jwks \
    --service-account-key-file="$secrets/service-account.key" \
    --service-account-signing-key-file="$secrets/service-account.key" \
    "${optional_args[@]}" "${apiserver_args[@]}" &
  apiserver=$!
  components=("$apiserver")

  keep_running kube-controller-manager --kubeconfig=config/controller-manager.yaml --secure-port=0 \
    --use-service-account-credentials --service-cluster-ip-range="$service_range" --root-ca-file="$secrets/ca.crt" \
    --service-account-private-key-file="$secrets/service-account.key" \
    --cluster-signing-cert-file="$secrets/ca.crt" --cluster-signing-key-file="$secrets/ca.key" \
    --allocate-node-cidrs --cluster-cidr="$pod_range" \
    --flex-volume-plugin-dir="$PWD/volume-plugins" "${controller_args[@]}" &
  controller=$!
  keep_running kube-scheduler --kubeconfig=config/scheduler.yaml --secure-port=0 "${scheduler_args[@]}" &
  components=("$controller" $! "$apiserver")
  if command -v kubectl >/dev/null; then
    admit_nodes &
    components=($! "${components[@]}")
  fi
  if [ -n "${ETCD_MESOS_MASTER:-}" ]; then
    keep_running etcd-mesos control-plane reap-nodes "${node_flags[@]}" &
    components=($! "${components[@]}")
  fi
}

# The keeper is a child of this script itself, so the task lasts until it has removed the node after an uninstall.
keep_first_node() {
  [ -n "${KUBE_MARATHON_URL:-}" ] && [ -n "${MARATHON_APP_ID:-}" ] || return 0
  [[ $(<config/claim.json) == *'"hasFirstNode":true'* ]] && ! kill -0 "$keeper" 2>/dev/null || return 0
  etcd-mesos control-plane keep-node --marathon="$KUBE_MARATHON_URL" --app="$MARATHON_APP_ID" "${node_flags[@]}" &
  keeper=$!
}

# A recovery or a restore begins a new epoch. Controllers that remember the old one would delete restored objects, and
# kube-apiserver has such controllers too, and the others' requests in flight. So each proxy serves only one epoch, and
# the next one starts when all of them have ended. They are killed, because kube-apiserver cannot stop without etcd.
while :; do
  rm -f -- "$proxy_dir/epoch"
  start_proxy "$name" "$etcd_url" "$status_port" --one-epoch="$proxy_dir/epoch"
  claim_prefix "$etcd_url" "$status_port" || continue
  start_components

  while kill -0 "${proxies[status_port]}" 2>/dev/null; do
    kill -0 "$apiserver" 2>/dev/null || { wait "$apiserver"; exit; }
    keep_first_node
    sleep 0.5
  done

  printf 'control-plane: the proxy has ended, so Kubernetes is restarted\n' >&2
  kill -USR1 "${components[@]}" 2>/dev/null || true
  wait "${components[@]}" || true
  components=()
done
