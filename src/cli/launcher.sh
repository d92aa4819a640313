#!/bin/sh
# npm puts this into PATH as `etcd-mesos`. It uses the Node.js that is packed with the program, or else the one in PATH.
set -eu
here=$(dirname "$(readlink -f "$0")")
if ! env test -e "$here/etcd-mesos.js"; then echo "$0 is a copy, which cannot find the program. Replace it with a symbolic link (ln -s)." >&2 && exit 1; fi
machine=$(uname -m)
node=$here/node-$machine
shim=$here/seccomp-shim-$machine
# The shell's own `test -x` is always false under the seccomp profile of DC/OS.
if ! env test -x "$node"; then node=$(command -v node) || { echo 'etcd-mesos needs Node.js 22.22 or newer in PATH' >&2 && exit 1; }; fi
if [ "${1-} ${2-}" = 'backup follow' ]; then
  # A follower shares its host with a control plane. Left to itself, glibc keeps the freed buffers of a full backup.
  export MALLOC_MMAP_THRESHOLD_="${MALLOC_MMAP_THRESHOLD_:-131072}"
  set -- "$node" --max-semi-space-size=1 "$here/etcd-mesos.js" "$@"
else
  set -- "$node" "$here/etcd-mesos.js" "$@"
fi
if env test -x "$shim"; then exec "$shim" "$node" "$@"; else exec "$@"; fi
