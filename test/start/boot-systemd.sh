#!/bin/sh
# Becomes the systemd of new PID, mount and cgroup namespaces. The host's own files are in the current folder.
# Of this machine's units, only the journal runs. The arguments name the folders of ../disks to mount below /mnt.
set -eu
[ $$ = 1 ] || { echo 'this must be the first process of a new PID namespace' >&2 && exit 1; }
mkdir -p etc etc.work var/lib var/log var/tmp mnt dev units stubs

for name in basic network-online remote-fs shutdown sockets sysinit; do
  printf '%s\n' '[Unit]' DefaultDependencies=no >"stubs/$name.target"
done
printf '%s\n' '[Unit]' Wants=systemd-journald.service >stubs/multi-user.target
for name in .service .socket -dev-log.socket; do cp "/lib/systemd/system/systemd-journald$name" stubs; done

# In a container these two are mounts, which an overlay does not show.
for name in hosts resolv.conf; do [ ! -e "/etc/$name" ] || cp "/etc/$name" etc; done
touch etc/fstab
mount -t overlay -o "lowerdir=/etc,upperdir=$PWD/etc,workdir=$PWD/etc.work" etc /etc
mount --bind units /etc/systemd/system
mount --bind var /var
mount --bind mnt /mnt
for name; do mkdir -p "/mnt/$name" && mount --bind "../disks/$name" "/mnt/$name"; done

# systemd gets no console, and can change no setting of the kernel or the network.
mount -t tmpfs -o mode=755 dev dev
for name in full null random tty urandom zero; do cp -a "/dev/$name" dev; done
mount --bind dev /dev
mount -t tmpfs -o mode=755 run /run
mount --bind -o ro /proc/sys /proc/sys
mount -o remount,bind,ro /sys
mount -t cgroup2 cgroup /sys/fs/cgroup

echo isolated
exec env -i container=test "SYSTEMD_UNIT_PATH=/etc/systemd/system:$PWD/stubs" SYSTEMD_GENERATOR_PATH="$PWD/none" \
  setpriv --bounding-set=-audit_control,-audit_read,-net_admin,-sys_module,-sys_rawio,-sys_time,-syslog \
  /lib/systemd/systemd --unit=multi-user.target
