#!/bin/sh
# npm puts this into PATH as `etcd-mesos`. It uses the Node.js that is packed with the program, or else the one in PATH.
set -eu
here=$(dirname "$(readlink -f "$0")")
machine=$(uname -m)
node=$here/node-$machine
shim=$here/seccomp-shim-$machine
# The shell's own `test -x` is always false under the seccomp profile of DC/OS.
if ! env test -x "$node"; then node=$(command -v node) || { echo 'etcd-mesos needs Node.js 22.22 or newer in PATH' >&2 && exit 1; }; fi
set -- "$node" "$here/etcd-mesos.js" "$@"
if env test -x "$shim"; then exec "$shim" "$node" "$@"; else exec "$@"; fi
