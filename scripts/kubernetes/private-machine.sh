#!/bin/bash
# private-machine.sh COMMAND... runs a command as root with a network, mounts, processes and cgroups of its own.
# What it writes to the system's directories is kept in memory. When the command ends, all of that is gone.
set -euo pipefail

# supervise STOP COMMAND... returns the command's exit code. On a signal, it runs STOP with the command's process ID.
supervise() {
  stop=$1
  shift
  trap '$stop $! || true' TERM INT HUP
  "$@" <&0 &
  while wait $! && code=0 || code=$? && kill -0 $! 2>/dev/null; do :; done
  return "$code"
}

if [ $$ = 1 ] && [ -n "${PRIVATE_MACHINE_CGROUPS:-}" ]; then
  while read -r group; do echo $$ >"$group/cgroup.procs"; done <<<"$PRIVATE_MACHINE_CGROUPS"
  memory=$(mktemp -d)
  mount -t tmpfs -o mode=755 tmpfs "$memory"
  for path in /etc /opt /run /var/lib /var/log; do
    mkdir -p "$memory$path/"{upper,work}
    mount -t overlay -o "lowerdir=$path,upperdir=$memory$path/upper,workdir=$memory$path/work" overlay "$path"
  done
  umount --lazy "$memory"
  rmdir "$memory"
  mkdir -p /run/machine /run/netns
  mount -t tmpfs -o mode=755 tmpfs /run/machine
  mount -t tmpfs -o mode=755 tmpfs /run/netns
  mount -t tmpfs tmpfs /dev/shm
  # The local Mesos keeps locks with process IDs there, which mean nothing across namespaces.
  export TMPDIR=/run/machine/tmp
  mkdir "$TMPDIR"
  echo '127.0.0.1 localhost' >>/etc/hosts

  ip link set lo up
  ip link add hub up type bridge
  ip address add 198.18.0.1/24 dev hub
  # The local Mesos listens only on loopback. The hosts on the bridge reach it at the bridge's address.
  echo 1 >/proc/sys/net/ipv4/conf/hub/route_localnet
  iptables -t nat -A PREROUTING -d 198.18.0.1 -j DNAT --to-destination 127.0.0.1
  iptables -t nat -A PREROUTING -d 198.19.0.0/24 -j NETMAP --to 127.0.0.0/24
  supervise kill "$@"
  exit
fi

groups=()
trap 'for group in "${groups[@]}"; do find "$group" -depth -type d -delete; done' EXIT
leaves=()
while IFS=: read -r _ controllers path; do
  mount=/sys/fs/cgroup/${controllers#name=}
  mount=${mount%%,*}
  [ -e "$mount/cgroup.procs" ] || continue
  # With cgroups v2, only a leaf may hold processes.
  [ -n "$controllers" ] || path=${path%/*}
  group=$(mktemp -d "$mount$path/private-machine.XXXXXX")
  groups+=("$group")
  case $controllers in
    '') mkdir "$group/leaf" && group+=/leaf ;;
    # It stands for several hosts, but would get as much of a busy processor as one session outside.
    cpu | cpu,*) echo 4096 >"$group/cpu.shares" ;;
    *cpuset*) for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done ;;
  esac
  leaves+=("$group")
done </proc/self/cgroup
PRIVATE_MACHINE_CGROUPS=$(printf '%s\n' "${leaves[@]}")
export PRIVATE_MACHINE_CGROUPS
# unshare passes no signals on.
supervise 'pkill --parent' setpriv --pdeathsig KILL unshare --net --pid --kill-child --mount-proc bash "$0" "$@"
