#!/bin/sh
# For `dcos etcd ARGUMENTS`, the DC/OS CLI runs this script as `bin/dcos-etcd etcd ARGUMENTS`.
set -eu
lib=$(dirname "$(readlink -f "$0")")/../lib
# The CLI of DC/OS 1.11 ignores the permissions in a zip, and makes only bin/dcos-* executable. The shell's own `test -x`
# is always false under the seccomp profile of DC/OS.
if ! env test -x "$lib/node"; then chmod +x "$lib/node" "$lib/seccomp-shim"; fi
if [ "${1-}" = etcd ]; then shift; fi
exec "$lib/seccomp-shim" "$lib/node" "$lib/node" "$lib/etcd-mesos.js" --as-dcos-subcommand "$@"
