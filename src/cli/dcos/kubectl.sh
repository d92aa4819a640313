#!/bin/sh
# For `dcos kubectl ARGUMENTS`, the DC/OS CLI runs this script as `bin/dcos-kubectl kubectl ARGUMENTS`. It passes each
# setting `kubectl.NAME` as DCOS_KUBECTL_NAME.
set -eu
lib=$(dirname "$(readlink -f "$0")")/../lib
if [ "${1-}" = kubectl ]; then shift; fi
# The user's own KUBECONFIG is ignored, because it belongs to other clusters.
export KUBECONFIG="${DCOS_KUBECTL_KUBECONFIG:-${HOME-}/.kube/etcd-mesos/admin.yaml}"

# These commands need no cluster.
case ${1-help} in help | options | completion | config | kustomize | plugin) exec "$lib/kubectl" "$@" ;; esac
kubeconfig=$KUBECONFIG has_server= previous=
for word; do
  [ "$previous" != --kubeconfig ] || word=--kubeconfig=$word
  previous=$word
  case $word in
  --) break ;;
  -h | --help | --client | --client=true) exec "$lib/kubectl" "$@" ;;
  --kubeconfig=*) KUBECONFIG=${word#*=} kubeconfig= ;;
  -s | -s=* | --server | --server=*) has_server=yes ;;
  esac
done
if [ -n "$kubeconfig" ] && [ ! -f "$kubeconfig" ]; then
  printf 'dcos kubectl: there is no kubeconfig at %s\n  %s\n' "$kubeconfig" \
    'Run dcos config set kubectl.kubeconfig PATH, with the absolute path of admin.yaml in the secrets directory.' >&2
  exit 1
fi

server= name=kubernetes
[ -n "$has_server" ] ||
  server=$("$lib/seccomp-shim" "$lib/node" "$lib/node" "$lib/kubectl-server.mjs" "$lib/kubectl" "$@" </dev/null)
# The certificate cannot name every agent, but it always has the name `kubernetes`. Our flags go before the user's first
# flag: a plugin's name must come before them, and a `--` after them.
for word; do
  shift
  if [ -n "$name" ] && [ "${word#-}" != "$word" ]; then
    set -- "$@" ${server:+--server="$server"} --tls-server-name="$name"
    name=
  fi
  set -- "$@" "$word"
done
if [ -n "$name" ]; then set -- "$@" --server="$server" --tls-server-name="$name"; fi
exec "$lib/kubectl" "$@"
