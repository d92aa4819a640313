#!/bin/sh
# Prepares a private machine for a kubelet. The host's large files go to the current folder, which is on a real disk.
set -eu
[ -n "${PRIVATE_MACHINE_CGROUPS:-}" ] || { echo 'this must run in private-machine.sh' >&2 && exit 1; }

mount --make-rshared /
for path in /run/containerd /var/lib /var/log/pods; do
  mkdir -p ".$path" "$path"
  mount --bind ".$path" "$path"
done

# A kubelet in a new cgroup namespace then sees only the private machine's cgroups.
umount /sys/fs/cgroup/unified 2>/dev/null || true
while IFS=: read -r _ controllers _; do
  [ -n "$controllers" ] || continue
  path=/sys/fs/cgroup/${controllers#name=}
  umount --lazy "${path%%,*}"
  unshare --cgroup mount -t cgroup -o "$controllers" cgroup "${path%%,*}"
done </proc/self/cgroup

# The kubelet would change these settings for the whole machine, unless it finds them as it wants them.
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  echo "${setting#*=}" >"${setting##*/}"
  mount --bind "${setting##*/}" "/proc/sys/${setting%=*}"
done
