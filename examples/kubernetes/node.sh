#!/bin/bash
# Runs a Kubernetes node as root: containerd, a kubelet, kube-proxy and Konnectivity's agent. See docs/kubernetes.md.
#
# The script starts itself again as the first process of new PID, mount and cgroup namespaces. So however it ends, the
# kernel ends the pods and their mounts. The outer process then removes the node's files, cgroups, routes and firewall
# rules. After a SIGKILL, the next node on this host does that.
set -euo pipefail

say() { printf 'node: %s\n' "$*" >&2; }
fail() { say "$@" && exit 2; }
# refuse CODE MESSAGE says that this host cannot run a node: 3 for its programs, 4 for its keys, 5 for another node.
# Marathon passes on nothing but the code.
refuse() { say "${@:2}" && exit "$1"; }

name=${HOST:-$HOSTNAME}
name=${name,,}
address=${LIBPROCESS_IP:-0.0.0.0}
secrets=$(realpath -m -- "${KUBE_SECRETS_DIR:-secrets}")
home=$(realpath -m -- "${KUBE_NODE_DIR:-/var/lib/kubernetes-node}")
state=$home/running-node
control_plane=${KUBE_CONTROL_PLANE_APP:-kubernetes}
control_plane=/${control_plane#/}
marathon=${KUBE_MARATHON_URL:-}
masters=${KUBE_MESOS_MASTER:-}
servers=${KUBE_API_SERVERS:-}
network=${KUBE_POD_NETWORK:-routes}
hidden=${KUBE_HIDDEN_PATHS:-}
read -ra kubelet_args <<<"${KUBE_KUBELET_ARGS:-}"
read -ra proxy_args <<<"${KUBE_PROXY_ARGS:-}"
identity=/var/lib/kubelet/pki/kubelet-client-current.pem
route_mark=171
task_key=mesos.apache.org/task-id
agent_key=mesos.apache.org/agent-id
# The source of the empty file systems that cover what pods must not see.
cover=hidden-from-pods
# The node's programs reach kube-apiserver at this address, wherever it runs. A restart of the kubelet would do too, but
# it makes pods unready for a moment. A single given address, such as a load balancer's, is used as it is.
alias=169.254.171.1
server=$alias:443
[[ ! $servers =~ ^[^,]+$ ]] || server=$servers
# A program notices that its connection was reset only when it sends something. By default, that can take 30 seconds.
export HTTP2_READ_IDLE_TIMEOUT_SECONDS=3
# Mesos fetches programs into the sandbox, and unpacks containerd's archive into bin/.
PATH=$PWD:$PWD/bin:$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin

# ask_master PATH JQ_ARGUMENT... filters a page of the leading Mesos master.
ask_master() {
  for master in ${masters//,/ }; do
    curl -fsS --noproxy '*' --max-time 10 --location --netrc-optional --netrc-file "$secrets/mesos.netrc" \
      "${master%/}$1" | jq "${@:2}" && return
  done
  return 1
}

# ask_api HOST:PORT CERTIFICATE PATH CURL_ARGUMENT... Wherever kube-apiserver runs, its certificate names `kubernetes`.
ask_api() {
  curl -fs --noproxy '*' --connect-timeout 2 --max-time 5 --connect-to "::$1" --cacert "$secrets/ca.crt" \
    --cert "$2" "https://kubernetes$3" "${@:4}"
}

# A first node removes its own app after an uninstall, because the control plane may not have been running then.
leave_if_uninstalled() {
  [ -n "$marathon" ] && [ -n "${MARATHON_APP_ID:-}" ] || return 0
  local ask=(curl -s --noproxy '*' --max-time 2 --output /dev/null) apps=${marathon%/}/v2/apps
  [ "$("${ask[@]}" --write-out '%{http_code}' "$apps$control_plane/tasks")" = 404 ] || return 0
  say "Marathon has no app $control_plane any more, so $MARATHON_APP_ID is removed"
  "${ask[@]}" --request DELETE "$apps$MARATHON_APP_ID?force=true" || true
}

# --- Outside the namespaces ---

# Prints the agent's attributes and fault domain as a JSON object of labels. DC/OS has zones such as aws/us-east-1a.
agent_labels() {
  # shellcheck disable=SC2016
  ask_master /state -ce --arg id "$MESOS_SLAVE_ID" '.slaves[] | select(.id == $id)
    | (.attributes | with_entries(.key |= "mesos.apache.org/" + . | .value |= tostring))
      + (.domain.fault_domain // {} | with_entries(.key |= "topology.kubernetes.io/" + . | .value |= (.name | gsub("/"; "-"))))
    | with_entries(select(all((.key | sub("[^/]*/"; "")), .value;
        test("^[A-Za-z0-9]([-_.A-Za-z0-9]{0,61}[A-Za-z0-9])?$"))))'
}

# Prints the agent's further disks, which hold persistent volumes.
agent_disks() {
  # shellcheck disable=SC2016
  ask_master /slaves -r --arg id "$MESOS_SLAVE_ID" '.slaves[] | select(.id == $id)
    | (.unreserved_resources_full, .reserved_resources_full[])[].disk.source | (.mount // .path).root // empty'
}

# Prints the directories that would give etcd away: keys, sandboxes, volumes and backups.
secret_directories() {
  printf '%s\n' /{etc,run,var/lib}/etcd-{mesos,proxy}* /etc/kubernetes/secrets /run/credentials \
    /{run,tmp,var/lib}/mesos /var/lib/docker /dcos/volume* "$disks"
  tr : '\n' <<<"$hidden"
  # The second form is that of the local Mesos.
  [[ ${MESOS_SANDBOX:-} =~ ^(.+)/slaves/[^/]+/frameworks/ || ${MESOS_SANDBOX:-} =~ ^(.+)/sandboxes/ ]] || return 0
  printf '%s\n' "${BASH_REMATCH[1]}"
}

# Reads directories, and prints every place at which the host has mounted them or a part of them. It adds each further
# /proc, which leads into the tasks.
places_of() {
  # shellcheck disable=SC2016
  grep '^/.' | timeout --signal=KILL 30 xargs -d '\n' realpath -m -- |
    jq -Rnr --slurpfile table <(findmnt --json --list --output TARGET,FSROOT,FSTYPE,MAJ:MIN) '
      def within($folder): . + "/" | startswith(($folder | rtrimstr("/")) + "/");
      def moved($from; $to): "/" + ([$to, ltrimstr($from) | split("/")[]] - [""] | join("/"));
      $table[0].filesystems as $mounts | [
        ($mounts[] | select(.fstype == "proc").target | select(within("/proc") | not)),
        (inputs as $path | ($mounts | map(select(.target as $at | $path | within($at))) | max_by(.target | length)) as $own
          | $path, (($path | moved($own.target; $own.fsroot)) as $inner
            | $mounts[] | select($own and .["maj:min"] == $own["maj:min"]) as { fsroot: $root, target: $at }
            | if $inner | within($root) then $inner | moved($root; $at) elif $root | within($inner) then $at else empty end))
      ] - ["/"] | unique[]'
}

# Keeps the node's copies of its keys and of the files in /etc up to date. A mount would miss a file that is replaced.
copy_host_files() {
  find -L "$secrets" -maxdepth 1 \( -name ca.crt -o -name bootstrap.pem -o -name mesos.netrc \) \
    -exec cp --update --remove-destination --target-directory="$state" {} + &&
    find /etc/ -maxdepth 1 \( -type f -o -type l \) ! -name 'etcd-mesos*' ! -name 'etcd-proxy*' \
      -exec cp --archive --update --remove-destination --target-directory="$state/etc" {} +
}

# The kubelet mounts a subPath or a local volume without the mounts below it, which would lift their covers.
wrap_mount() {
  install -D /dev/stdin "$state/bin/mount" <<END
#!/bin/bash
if [[ " \$* " == *' -o bind'[\ ,]* ]]; then
  source=\$(realpath -e -- "\${@: -2:1}") && findmnt --json --list --source $cover --output TARGET |
    jq -e --arg folder "\${source%/}/" 'any(.filesystems[].target; startswith(\$folder)) | not' >/dev/null ||
    { echo "\$source has a directory that is hidden from pods. Name it in a hostPath, without a subPath." >&2; exit 32; }
fi
PATH=\${PATH#*:} exec mount "\$@"
END
}

# wrap_runc CGROUP. With cgroups v1, the kernel refuses a CPU limit above that of an enclosing cgroup. So a container
# with such a limit is created or resized without it, and the enclosing one holds.
wrap_runc() {
  local group=$1
  until grep -qs '^[0-9]' "$group/cpu.cfs_quota_us"; do
    group=${group%/*}
    [ -n "$group" ] || return 0
  done
  install -D /dev/stdin "$state/bin/runc" <<END
#!/bin/bash
fit='if (.cpu.quota // 0) / (.cpu.period // 100000) > $(<"$group/cpu.cfs_quota_us") / $(<"$group/cpu.cfs_period_us")
  then .cpu.quota = -1 else . end'
for argument; do
  case \$previous=\$argument in
    --bundle=*)
      config=\$(jq ". as \\\$given | .linux.resources |= (\$fit) | select(. != \\\$given)" "\$argument/config.json")
      [ -z "\$config" ] || printf '%s\n' "\$config" >"\$argument/config.json"
      ;;
    *--resources=-) exec <<<"\$(jq "\$fit")" ;;
  esac
  previous=\$argument
done
PATH=\${PATH#*:} exec runc "\$@"
END
}

# Creates the node's cgroups below those of the task, so that Mesos counts and limits the pods.
make_cgroups() {
  while IFS=: read -r _ controllers path; do
    mount=/sys/fs/cgroup/${controllers#name=}
    mount=${mount%%,*}
    [ -e "$mount/cgroup.procs" ] || continue
    # With cgroups v2, only a leaf may hold processes.
    [ -n "$controllers" ] || path=${path%/*}
    task=$mount$path
    # Mesos' list of devices lacks /dev/kmsg, which the kubelet needs. With cgroups v2, it also ends a task as soon as
    # one pod runs out of memory. So there the node gets the task's limits, but not its cgroup.
    [ "$controllers" != devices ] || grep -q '^a ' "$task/devices.list" || path=
    ! grep -qs '^[0-9]' "$task/memory.max" || path=
    group=$(mktemp -d "$mount$path/kubernetes-node.XXXXXX")
    chmod 755 "$group"
    printf '%s:%s:%s\n' "$controllers" "$mount" "$group" >>"$state/cgroups"
    case $controllers in
      '')
        grep -owE 'cpu|cpuset|hugetlb|memory|pids' "$group/../cgroup.controllers" | sed 's/^/+/' | xargs \
          >"$group/../cgroup.subtree_control"
        for file in memory.max cpu.max cpu.weight; do
          [ -n "$path" ] || [ ! -e "$task/$file" ] || cat "$task/$file" >"$group/$file"
        done
        ;;
      cpu | cpu,*) wrap_runc "$task" ;;
      *cpuset*) for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done ;;
    esac
  done </proc/self/cgroup
}

# `kube-proxy --cleanup` is not used, because it also deletes all IPVS services, which are the VIPs of DC/OS.
clean_up() {
  [ -d "$state" ] || return 0
  for tables in iptables ip6tables; do
    "$tables-save" | awk '
      /^\*/ { print; flush = remove = "" }
      /^:KUBE-/ { chain = substr($1, 2) }
      /^-A/ && $2 !~ /^KUBE-/ && / -j KUBE-|kubernetes-node/ {
        sub(/^-A/, "-D"); print; if ($NF ~ /^CNI-DN-/) chain = $NF
      }
      chain { flush = flush "-F " chain "\n"; remove = remove "-X " chain "\n"; chain = "" }
      /^COMMIT/ { print flush remove $0 }' | "$tables-restore" --wait --noflush || say "some $tables rules remain"
  done
  ip route flush proto "$route_mark" 2>/dev/null || true
  [ ! -e "$state/cgroups" ] || while IFS=: read -r _ _ group; do
    [ ! -d "$group" ] || find "$group" -depth -type d -delete || say "the cgroup $group remains"
  done <"$state/cgroups"
  rm -rf --one-file-system -- "$state"
}

missing_on_host() {
  for program in kubelet kube-proxy containerd containerd-shim-runc-v2 ctr runc curl jq ip iptables findmnt flock unshare; do
    command -v "$program" >/dev/null || echo "$program, in $PWD or in PATH"
  done
  for plugin in ptp host-local loopback portmap; do
    PATH=$folders command -v "$plugin" >/dev/null || echo "the CNI plugin $plugin, in one of $folders"
  done
  [[ ! $(containerd --version 2>&1) =~ [0-9]+\.[0-9]+\.[0-9]+ ]] || printf '%s\n' 1.6.15 "$BASH_REMATCH" | sort -CV ||
    echo "containerd 1.6.15 or later; it has $BASH_REMATCH"
  unshare --pid --kill-child --cgroup true 2>/dev/null ||
    echo 'PID and cgroup namespaces, with Linux 4.6 and util-linux 2.32 or later'
}

outside() {
  leave_if_uninstalled
  [ -n "$masters$servers" ] || fail 'set KUBE_MESOS_MASTER or KUBE_API_SERVERS, to find the control plane'
  [[ $masters != *zk://* ]] || fail 'KUBE_MESOS_MASTER takes the masters as HOST:PORT, not a zk:// address'
  [[ $servers, =~ ^(,|([A-Za-z0-9.-]+:[0-9]+,)+)$ ]] ||
    fail 'KUBE_API_SERVERS takes HOST:PORT, or several with commas between'
  [[ $network =~ ^(routes|plugin)$ ]] || fail "KUBE_POD_NETWORK is \"$network\", but must be routes or plugin"
  [[ :$hidden =~ ^(:|:/[^:]+)+$ ]] || fail 'KUBE_HIDDEN_PATHS takes absolute paths, with colons between'
  for file in ca.crt bootstrap.pem; do
    grep -qsI -e '-----BEGIN' "$secrets/$file" ||
      refuse 4 "$secrets/$file is missing, unreadable or not in PEM format. make-secrets.sh writes it into node/." \
        'To deliver it to the agents, run: etcd-mesos deliver --config DIRECTORY'
  done
  [ ! -e "$secrets/service-name" ] || [ "$(<"$secrets/service-name")" = "$control_plane" ] ||
    refuse 4 "the keys in $secrets belong to the service $(<"$secrets/service-name"), not to $control_plane. Make its" \
      'own keys and options with npm run package and --kubernetes-name NAME, and run: etcd-mesos deliver --config DIRECTORY'
  [ "$EUID" = 0 ] || fail 'a node must run as root'
  folders=$PWD:/opt/cni/bin:/usr/lib/cni:/usr/libexec/cni
  missing=$(missing_on_host)
  [ -z "$missing" ] || refuse 3 "this host cannot run a node. It lacks:"$'\n'"$missing"
  # Other network plugins call the last four.
  mapfile -t plugins < <(PATH=$folders command -v ptp host-local loopback portmap bridge bandwidth firewall tuning)
  labels='{}' disks=''
  if [ -n "$masters" ] && [ -n "${MESOS_SLAVE_ID:-}" ]; then
    labels=$(agent_labels) || fail "cannot read the attributes of the agent $MESOS_SLAVE_ID from $masters"
    disks=$(agent_disks) || fail "cannot read the disks of the agent $MESOS_SLAVE_ID from $masters"
  fi

  mkdir -p -- "$home"
  exec 9>"$home/lock"
  flock --wait 30 9 || refuse 5 "another node is running in $home"
  clean_up
  ! iptables --wait -t nat -S KUBE-SERVICES &>/dev/null ||
    refuse 5 'this host has the firewall rules of another Kubernetes node, or of a killed one with another KUBE_NODE_DIR'
  mkdir -m 700 "$state"
  trap clean_up EXIT
  trap ': >"$state/stop"' TERM INT HUP
  printf '%s\n' "$labels" >"$state/labels.json"
  install -D --target-directory="$state/opt/cni/bin" "${plugins[@]}"
  secret_directories | places_of >"$state/hidden" || fail "cannot look up the directories to hide, such as $hidden"
  mkdir -m 755 "$state/etc"
  copy_host_files
  wrap_mount
  make_cgroups
  mkfifo "$state/outer"
  exec 7<>"$state/outer" 8<"$state/outer"
  unshare --pid --kill-child --mount-proc --propagation slave bash "$0" enter 7>&- &
  while kill -0 $! 2>/dev/null; do
    # Nothing is ever written to this pipe.
    read -rt 1 -u 8 || copy_host_files 2>/dev/null || true
  done
  wait $!
}

# --- Inside the namespaces ---

# A hostPath shows what the node sees. So the node covers each secret directory, and keeps only its own files in them.
cover_directories() {
  local covered=() directory
  exec 5<"$PWD" 6<"$home" 4<"$state/hidden"
  # Plain keys lie here: those of the control plane, and those that are being delivered.
  mount -t tmpfs -o nosuid,nodev "$cover" /dev/shm
  while read -ru 4 directory; do
    [ -d "$directory" ] && [ ! "$directory" -ef . ] || continue
    timeout --signal=KILL 30 mount -t tmpfs -o mode=755 "$cover" "$directory" || fail "cannot hide $directory from pods"
    covered+=("$directory")
  done
  uncover "$PWD" /proc/self/fd/5
  uncover "$home" /proc/self/fd/6
  exec 4<&- 5<&- 6<&-
  # The former working directory leads to the other sandboxes.
  cd "$PWD"
  for directory in "${covered[@]}"; do mount -o remount,bind,ro "$directory"; done
}

# uncover PATH OPEN_DIRECTORY
uncover() { [ "$1" -ef "$2" ] || { mkdir -p -- "$1" && mount --no-canonicalize --rbind "$2" "$1"; }; }

# A folder of keys that is delivered later could not be covered in a running pod. So /etc has only the folders of today.
replace_etc() {
  local directory
  while read -rd '' directory; do
    mkdir "$state$directory"
    mount --rbind "$directory" "$state$directory"
  done < <(find /etc/ -mindepth 1 -maxdepth 1 -type d ! -name 'etcd-mesos*' ! -name 'etcd-proxy*' -print0)
  mount --rbind "$state/etc" /etc
}

mount_private_view() {
  cover_directories
  replace_etc
  mount --make-rshared /
  umount /sys/fs/cgroup/unified 2>/dev/null || true
  while IFS=: read -r controllers mount _; do
    umount --lazy "$mount"
    if [ -n "$controllers" ]; then
      mount -t cgroup -o "$controllers" cgroup "$mount"
    else
      mount -t cgroup2 cgroup2 "$mount"
      mkdir "$mount/programs"
      echo $$ >"$mount/programs/cgroup.procs"
    fi
  done <"$state/cgroups"
  # Network and storage plugins expect the usual paths, and the host may have a containerd of its own.
  for path in /etc/cni/net.d /opt/cni/bin /run/{containerd,netns,nri} /var/lib/{cni,containerd,kubelet} \
    /var/log/{containers,pods}; do
    mkdir -p "$state$path" "$path"
    mount --bind "$state$path" "$path"
  done
  # The kubelet would change these settings for the whole machine, unless it finds them as it wants them.
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    echo "${setting#*=}" >"$state/${setting##*/}"
    mount --bind "$state/${setting##*/}" "/proc/sys/${setting%=*}"
  done
}

run_containerd() {
  cat >"$state/containerd.toml" <<END
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
restrict_oom_score_adj = true
registry.config_path = "/etc/containerd/certs.d"
cni.bin_dir = "/opt/cni/bin"
${KUBE_PAUSE_IMAGE:+sandbox_image = \"$KUBE_PAUSE_IMAGE\"}
END
  PATH=$state/bin:$PATH exec containerd --config="$state/containerd.toml" --log-level=warn
}

run_kubelet() {
  # The kubelet sees the whole machine, so all that the task was not given is declared reserved.
  others=$(awk -v cpus="${MARATHON_APP_RESOURCE_CPUS:-}" -v mem="${MARATHON_APP_RESOURCE_MEM:-}" '
    function rest(all, given) { return given != "" && given + 0 < all ? all - given : 0 }
    /^processor/ { count++ }
    /^MemTotal:/ { printf "cpu: %.0fm, memory: %.0fKi", rest(count, cpus) * 1000, rest($2 / 1024, mem) * 1024 }
  ' /proc/cpuinfo /proc/meminfo)
  # Pods cannot reach the stub of systemd-resolved.
  resolvers=/run/systemd/resolve/resolv.conf
  grep -qs '^nameserver 127.0.0.53' /etc/resolv.conf || resolvers=/etc/resolv.conf
  cat >"$state/kubelet.yaml" <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
port: ${PORT_KUBELET:-10250}
healthzPort: ${PORT_HEALTH:-10248}
authentication: { x509: { clientCAFile: ca.crt } }
rotateCertificates: true
systemReserved: { $others }
kubeReserved: { cpu: 100m, memory: 300Mi }
clusterDomain: cluster.local
clusterDNS: [$dns]
resolvConf: $resolvers
volumePluginDir: /var/lib/kubelet/volume-plugins
failSwapOn: false
failCgroupV1: false
makeIPTablesUtilChains: false
oomScoreAdj: $(cat /proc/self/oom_score_adj)
END
  # While it waits for its first certificate, the kubelet replaces kubelet.conf with one that lacks the server's name.
  kubeconfig kubelet.conf "$identity"
  kubeconfig bootstrap.conf bootstrap.pem
  PATH=$state/bin:$PATH exec kubelet --config="$state/kubelet.yaml" --hostname-override="$name" --node-ip="$address" \
    --kubeconfig="$state/kubelet.conf" --bootstrap-kubeconfig="$state/bootstrap.conf" \
    --node-labels="$(jq -r 'to_entries | map("\(.key)=\(.value)") | join(",")' "$state/labels.json")" \
    --node-labels="${KUBE_NODE_LABELS:-}" "${kubelet_args[@]}"
}

# kubeconfig FILE CERTIFICATE
kubeconfig() {
  cat >"$state/$1" <<END
apiVersion: v1
kind: Config
current-context: node
contexts: [{ name: node, context: { cluster: node, user: node } }]
clusters: [{ name: node, cluster: { server: "https://$server", tls-server-name: kubernetes, certificate-authority: ca.crt } }]
users: [{ name: node, user: { client-certificate: $2, client-key: $2 } }]
END
}

# keep_running PROGRAM ARGUMENT... starts it unless it is running. Pods outlive a restart of each of the programs.
keep_running() {
  if [ -e "$state/stop" ] || kill -0 "${pids[$*]:-}" 2>/dev/null; then return; fi
  say "starting $*"
  "run_$1" "${@:2}" 9>&- &
  pids[$*]=$!
}

end_program() { kill "-$1" "${pids[$2]:-}" 2>/dev/null || true; }

# With these flags, kube-proxy changes no kernel setting. Mesos offers no port above 32000, and node ports leave the
# loopback alone.
run_kube-proxy() {
  kubeconfig proxy.conf "$identity"
  exec kube-proxy --kubeconfig="$state/proxy.conf" --hostname-override="$name" --proxy-mode=iptables \
    --iptables-localhost-nodeports=false --conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 \
    --conntrack-tcp-timeout-close-wait=0 --healthz-bind-address=127.0.0.1:32056 \
    --metrics-bind-address=127.0.0.1:32049 --oom-score-adj="$(cat /proc/self/oom_score_adj)" "${proxy_args[@]}"
}

# run_tunnel HOST IP PORT opens the tunnel through which one kube-apiserver reaches kubelets, Services and pods. It ends
# when it has been without a connection for 15 seconds, because that control plane may have moved.
run_tunnel() {
  files=$(mktemp -d "$state/tunnel.XXXXXX")
  trap 'kill -KILL $(jobs -p) 2>/dev/null || true; rm -rf -- "$files"' EXIT
  # All agents have the same ports, each at a loopback address of its own.
  own=127.$((BASHPID / 65536 + 1)).$((BASHPID / 256 % 256)).$((BASHPID % 256))
  port=$3
  [ -z "$servers" ] || port=$(listed_planes | awk -v host="$1" '$3 == host || $4 == host { print $2; exit }') || true
  # Behind a load balancer, the agent finds every control plane by connecting again and again.
  [ "$server" != "$servers" ] || balanced=(--sync-forever --sync-interval=5s)
  renew_token "$files/token"
  # The agent has no option for the name in the server's certificate, so it gets a list of hosts of its own.
  { echo "$2 kubernetes" && cat /etc/hosts; } >"$files/hosts"
  # shellcheck disable=SC2016
  NO_PROXY='*' unshare --mount --propagation slave sh -c 'mount --bind "$0" /etc/hosts && exec "$@"' "$files/hosts" \
    konnectivity-agent --proxy-server-host=kubernetes --proxy-server-port="${port:-$3}" --ca-cert="$secrets/ca.crt" \
    --service-account-token-path="$files/token" --agent-identifiers="ipv4=$address" --keepalive-time=40s --v=0 \
    --health-server-host="$own" --health-server-port=32093 --admin-bind-address="$own" --admin-server-port=32094 \
    "${balanced[@]}" &
  due=$((SECONDS + 15))
  while sleep 5 && kill -0 $! 2>/dev/null; do
    status=$(curl -s --noproxy '*' --max-time 5 --output /dev/null --write-out '%{http_code}' "$own:32093/readyz") || true
    [ "$status" = 503 ] || due=$((SECONDS + 15))
    [ "$SECONDS" -lt "$due" ] || break
    [ "$SECONDS" -lt "$token_due" ] || renew_token "$files/token" || true
  done
}

# renew_token FILE. A tunnel's token lasts an hour.
renew_token() {
  ask_api "$server" "$secrets/bootstrap.pem" /api/v1/namespaces/kube-system/serviceaccounts/etcd-mesos-tunnel/token \
    --header 'Content-Type: application/json' --data '{ "spec": { "audiences": ["tunnel"] } }' |
    jq -j .status.token >"$1.new" && mv "$1.new" "$1" && token_due=$((SECONDS + 1200))
}

# Gives new pods the address of the Service kube-dns, as soon as there is one.
follow_dns() {
  [ -z "${KUBE_CLUSTER_DNS:-}" ] || return 0
  current=$(ask_api "$server" "$secrets/bootstrap.pem" /api/v1/namespaces/kube-system/services/kube-dns |
    jq -r '.spec.clusterIP | select(test("^[0-9.]+$"))') || return 0
  [ "${current:-$dns}" = "$dns" ] || { dns=$current && end_program TERM kubelet; }
}

# set_chain TABLE CHAIN RULE...
set_chain() { printf '%s\n' "*$1" ":$2 -" "${@:3}" COMMIT | sed "s/^-/-A $2 -/" | iptables-restore --wait --noflush; }

# set_rules TABLE HOOK RULE... replaces the node's firewall rules at the end of this hook.
set_rules() {
  local chain=KUBE-MESOS-$2
  set_chain "$1" "$chain" "${@:3}" &&
    { iptables --wait -t "$1" -C "$2" -j "$chain" 2>/dev/null || iptables --wait -t "$1" -A "$2" -j "$chain"; }
}

# put_first TABLE HOOK keeps the rules for the control plane before those of kube-proxy.
put_first() {
  local jump="$2 -j KUBE-MESOS-API" jumps
  jumps=$(iptables --wait -t "$1" -S "$2" | grep -e '-j KUBE-')
  [[ $jumps == "-A $jump"* ]] ||
    printf '%s\n' "*$1" "$(sed -n "s/^-A $jump/-D $jump/p" <<<"$jumps")" "-I $jump" COMMIT | iptables-restore --wait --noflush
}

# Prints API_PORT TUNNEL_PORT HOST... for each control plane. Marathon names a task after the reversed ID of its app.
listed_planes() {
  # shellcheck disable=SC2016
  ask_master /state -r --arg app "$control_plane" '.slaves as $agents | .frameworks[].tasks[]
    | select(.state == "TASK_RUNNING" and .name == ($app | split("/") - [""] | reverse | join(".")))
    | .slave_id as $id | ([.discovery.ports.ports[]? | { (.name // ""): .number }] | add | select(.api)) as $ports
    | $agents[] | select(.id == $id) | (.pid | sub(".*@"; "") | sub(":[0-9]+$"; "")) as $ip
    | "\($ports.api) \($ports.tunnel // 8132) \([$ip] + ([.hostname] - [$ip]) | join(" "))"'
}

# The control planes are remembered, so that the node needs no master to change between them.
find_planes() {
  local listed
  [ -z "$servers" ] && listed=$(listed_planes) && [ -n "$listed" ] && planes=$listed
}

# Prints both ends of the connection if kube-apiserver is ready at HOST:PORT.
probe() {
  ask_api "$1" "$secrets/bootstrap.pem" /readyz --ipv4 --output /dev/null --write-out '%{remote_ip} %{local_ip}'
}

# Prints API_PORT TUNNEL_PORT HOST IP LOCAL_IP for each control plane that is ready. A dead one delays no other.
ready_planes() {
  while read -r port tunnel hosts; do
    for host in $hosts; do ends=$(probe "$host:$port") && echo "$port $tunnel $host $ends" && break; done &
  done <<<"$planes"
  wait
}

# Points the alias and the Service kubernetes at a kube-apiserver that is ready, and resets the connections to others.
# kube-proxy would know only one port for all of them, and keep a dead one for 25 seconds. Fails if none is ready.
follow_control_plane() {
  local port host ip from target translations=() resets=()
  ready=$(ready_planes)
  [ -n "$ready" ] || { find_planes && ready=$(ready_planes); }
  if [ -z "$ready" ]; then
    host=$(awk 'NF { print $NF ":" $1 }' <<<"$planes" | xargs)
    say "no kube-apiserver is ready and has a certificate from our CA; tried: ${host:-nothing, none is running}"
    return 1
  fi
  [ "$server" != "$servers" ] || return 0
  grep -qxF -e "$place" <<<"$ready" || place=$(shuf -n 1 <<<"$ready")
  if [ "$pointed" != "$place $service" ] || ! probe "$server" >/dev/null; then
    read -r port _ host ip from <<<"$place"
    say "the control plane is at $host:$port"
    for target in "$alias" $service; do
      translations+=("-p tcp -d $target --dport 443 -j DNAT --to-destination $ip:$port")
      resets+=("-p tcp -m conntrack --ctorigdst $target --ctdir ORIGINAL -j REJECT --reject-with tcp-reset")
    done
    ip route replace "$alias" dev lo src "$from" proto "$route_mark" &&
      set_chain nat KUBE-MESOS-API "${translations[@]}" &&
      set_chain filter KUBE-MESOS-API "-p tcp -d $ip --dport $port -j RETURN" "${resets[@]}" || return
    pointed="$place $service"
  fi
  put_first nat OUTPUT && put_first nat PREROUTING && put_first filter OUTPUT && put_first filter FORWARD ||
    { pointed='' && return 1; }
}

# Learns the address of the Service kubernetes. The masters' state is large, so it is read only if that Service has more
# control planes than this node.
follow_service() {
  local count slices=/apis/discovery.k8s.io/v1/namespaces/default/endpointslices
  [ -n "$service" ] ||
    service=$(ask_api "$server" "$identity" /api/v1/namespaces/default/services/kubernetes | jq -r .spec.clusterIP)
  count=$(ask_api "$server" "$identity" "$slices?fieldSelector=metadata.name=kubernetes" |
    jq '[.items[].endpoints[]?] | length') || return
  [ "$count" -le "$(wc -l <<<"$ready")" ] || { find_planes && follow_control_plane; }
}

# A Node that an earlier task has left keeps its labels when the kubelet registers. The annotations let the control plane
# delete the Node if this task ends without doing so.
claim_node() {
  jq --slurpfile wanted "$state/labels.json" --arg key "$task_key" --arg task "${MESOS_TASK_ID:-}" \
    --arg agent_key "$agent_key" --arg agent "${MESOS_SLAVE_ID:-}" '.metadata.labels
    | with_entries(select(.key | startswith("mesos.apache.org/")) | .value = null)
    | { metadata: { labels: (. + $wanted[0]), annotations: { ($key): $task, ($agent_key): $agent } } }' <<<"$node" |
    ask_api "$server" "$identity" "/api/v1/nodes/$name" --request PATCH --data @- --output /dev/null \
      --header 'Content-Type: application/merge-patch+json'
}

# route_pods reads lines of NODE POD_RANGE ADDRESS. Pods reach each other directly, and all else through their host's address.
route_pods() {
  local own='' direct=() peer range via
  while read -r peer range via; do
    direct+=("-d $range -j RETURN")
    if [ "$peer" = "$name" ]; then
      own=$range
      mtu=$(cat "/sys/class/net/$(ip -o address show to "$via" | awk '{ print $2; exit }')/mtu") || mtu=1500
    else
      ip route replace "$range" via "$via" proto "$route_mark" ||
        say "the pods on $peer are out of reach; if $via is in another network, use a network plugin"
    fi
  done
  for range in $(ip route show proto "$route_mark" scope global | cut -d ' ' -f 1); do
    [[ ${direct[*]} == *" $range "* ]] || ip route delete "$range" proto "$route_mark"
  done
  [ -n "$own" ] || return 0
  # Docker makes a host drop what it should forward.
  set_rules filter FORWARD "-s $own -j ACCEPT" "-d $own -j ACCEPT" || return
  set_rules nat POSTROUTING "${direct[@]}" "-s $own -j MASQUERADE" || return
  [ -e /etc/cni/net.d/10-kubernetes-node.conflist ] || cat >/etc/cni/net.d/10-kubernetes-node.conflist <<END
{ "cniVersion": "0.4.0", "name": "kubernetes-node", "plugins": [
  { "type": "ptp", "mtu": $mtu, "ipam": { "type": "host-local", "subnet": "$own", "routes": [{ "dst": "0.0.0.0/0" }] } },
  { "type": "portmap", "capabilities": { "portMappings": true } } ] }
END
}

host_network() { ip route show proto "$route_mark" && iptables --wait -t nat -S KUBE-MESOS-POSTROUTING 2>&1; }

# Notices when the kubelet has registered the Node, and keeps the routes to the other nodes up to date.
follow_nodes() {
  nodes=$(ask_api "$server" "$identity" /api/v1/nodes) || return
  node=$(jq -c --arg name "$name" '.items[] | select(.metadata.name == $name)' <<<"$nodes") || return
  current=$(jq -r .metadata.uid <<<"$node") || return
  [ -z "$uid" ] || [ "$uid" = "$current" ] || fail "the Node $name was deleted, so its address range may be given away"
  # The kubelet registers only once, so a Node that was deleted before it was seen here would never come back.
  [ -n "$current" ] || [ $((++misses)) -lt 12 ] || fail "the kubelet has its certificate, but there is no Node $name"
  [ -n "$current" ] || return
  # A restore can bring back the annotation of an earlier task.
  owner=$(jq -r --arg key "$task_key" '.metadata.annotations[$key] // ""' <<<"$node") || return
  [ "$uid $owner" = "$current ${MESOS_TASK_ID:-}" ] || claim_node || return
  uid=$current
  [ "$network" = routes ] || return 0
  peers=$(jq -r '.items[] | select(.spec.podCIDR) | "\(.metadata.name) \(.spec.podCIDR) \(first(.status.addresses[]?
    | select(.type == "InternalIP").address))"' <<<"$nodes") || return
  if [ -n "$peers" ] && [ "$routed" != "$peers$(host_network)" ]; then
    route_pods <<<"$peers" && routed=$peers$(host_network)
  fi
}

inside() {
  declare -A pids
  found='' uid='' routed='' ready='' place='' pointed='' service='' dns=${KUBE_CLUSTER_DNS:-} misses=0
  planes=$(tr , '\n' <<<"$servers" | sed -E 's/(.*):(.*)/\2 8132 \1/')
  secrets=$state
  mount_private_view
  # Only the outer process holds the other end of this pipe, so the node ends when that is killed.
  trap 'exit 137' USR1
  (trap '' TERM INT HUP && ! read -ru 8 && kill -USR1 1 && kill -KILL -1) &
  echo 1 >/proc/sys/net/ipv4/ip_forward
  keep_running containerd
  # Since containerd 2.1.1, ctr does not wait for a socket to appear.
  for _ in {1..120}; do [ -S /run/containerd/containerd.sock ] || [ -e "$state/stop" ] || sleep 1 || true; done
  for image in ./*.image; do
    [ ! -e "$image" ] || ctr --namespace=k8s.io --connect-timeout=2m images import "$image" || fail "cannot import $image"
  done
  until [ -e "$state/stop" ]; do
    # Mesos sends SIGTERM to every process of a task, so any command may fail here.
    { follow_control_plane && found=yes && follow_dns && follow_nodes && follow_service; } || true
    [ -n "$ready" ] || leave_if_uninstalled
    for program in containerd ${found:+kubelet} ${uid:+kube-proxy}; do keep_running "$program"; done
    if [ -n "$uid" ] && [ -n "$ready" ] && command -v konnectivity-agent >/dev/null; then
      while read -r _ port host ip _; do keep_running tunnel "$host" "$ip" "$port"; done <<<"$ready"
    fi
    for _ in {1..5}; do [ -e "$state/stop" ] || sleep 1 || true; done
  done
  kill -TERM -1 || true
  # Without its Node, Kubernetes replaces the pods within about a minute instead of six.
  [ -z "$uid" ] || ask_api "$server" "$identity" "/api/v1/nodes/$name" --request DELETE --output /dev/null \
    --header 'Content-Type: application/json' --data "{ \"preconditions\": { \"uid\": \"$uid\" } }" ||
    say "cannot delete the Node $name"
  for _ in {1..10}; do ! grep -qs kubepods /proc/[0-9]*/cgroup || sleep 1; done
}

case $$:$* in
  1:enter)
    while IFS=: read -r _ _ group; do echo $$ >"$group/cgroup.procs"; done <"$state/cgroups"
    exec unshare --cgroup bash "$0" inside
    ;;
  1:inside) inside ;;
  *:) outside ;;
  *) fail 'node.sh takes no arguments. See docs/kubernetes.md for its variables.' ;;
esac
