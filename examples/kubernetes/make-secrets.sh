#!/bin/bash
# Creates the keys and certificates of a new Kubernetes cluster. Run it once, and keep the directory safe.
set -euo pipefail

fail() {
  printf 'make-secrets: %s\n' "$*" >&2
  exit 2
}

is_new=true
[ "${1:-}" != --complete ] || { is_new=false && shift; }
[[ ${1:--} != -* ]] || fail 'usage: make-secrets.sh [--complete] DIRECTORY [NAME_OR_IP...]
Clients reach kube-apiserver at these names and IPv4 addresses. The kubeconfig uses the first, with port 6443.
With --complete, the directory has ca.crt, ca.key and service-account.key, and only the missing files are created,
except encryption.key.'
directory=$1
shift
names=DNS:kubernetes,DNS:kubernetes.default,DNS:kubernetes.default.svc,DNS:kubernetes.default.svc.cluster.local
names+=,IP:127.0.0.1,IP:10.96.0.1
for name; do
  [[ $name =~ ^[A-Za-z0-9][A-Za-z0-9.-]*$ ]] || fail "\"$name\" is neither a host name nor an IPv4 address"
  if [[ $name =~ ^[0-9.]+$ ]]; then names+=,IP:$name; else names+=,DNS:$name; fi
done
command -v openssl >/dev/null || fail 'openssl is not installed'

new_key() { openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256; }

# issue FILE SUBJECT EXTENSIONS writes a key and its certificate into one file, unless that exists.
issue() {
  [ ! -e "$1" ] || return 0
  new_key >"$1.new"
  certificate=$(openssl req -new -key "$1.new" -subj "$2" |
    openssl x509 -req -CA ca.crt -CAkey ca.key -set_serial "0x$(openssl rand -hex 16)" -days 3650 \
      -extfile <(printf '%b\n' "$3" keyUsage=critical,digitalSignature authorityKeyIdentifier=keyid,issuer) 2>/dev/null) ||
    { rm "$1.new" && fail "openssl cannot create $1; check the names, and that ca.key belongs to ca.crt"; }
  printf '%s\n' "$certificate" >>"$1.new"
  mv "$1.new" "$1"
}

umask 077
if $is_new; then
  [ ! -e "$directory" ] || fail "$directory already exists; replacing a cluster's keys would invalidate every token"
  mkdir -p -- "$directory"
  cd -- "$directory"
  openssl genrsa -out service-account.key 2048 2>/dev/null
  # An existing cluster never gets this key, because its other control planes could not read what one has encrypted.
  openssl rand -base64 32 >encryption.key
  new_key >ca.key
  openssl req -x509 -key ca.key -subj /CN=kubernetes-ca -days 3650 -out ca.crt \
    -addext keyUsage=critical,keyCertSign,cRLSign,digitalSignature
else
  for file in ca.crt ca.key service-account.key; do
    grep -qsI -e '-----BEGIN' "$directory/$file" || fail "$directory/$file is missing, unreadable or not in PEM format"
  done
  cd -- "$directory"
fi
issue apiserver.pem /O=system:masters/CN=kube-apiserver "extendedKeyUsage=serverAuth,clientAuth\nsubjectAltName=$names"
issue controller-manager.pem /CN=system:kube-controller-manager extendedKeyUsage=clientAuth
issue scheduler.pem /CN=system:kube-scheduler extendedKeyUsage=clientAuth
issue admin.pem /O=system:masters/CN=admin extendedKeyUsage=clientAuth
# A node gets only this folder. With bootstrap.pem, it can ask for a certificate of its own.
mkdir -p node
[ -e node/ca.crt ] || sed -n '/BEGIN CERTIFICATE/,/END CERTIFICATE/p' ca.crt >node/ca.crt
issue node/bootstrap.pem /O=etcd-mesos:new-nodes/CN=new-node extendedKeyUsage=clientAuth
[ -e etcd.token ] || openssl rand -hex 32 >etcd.token
[ -e admin.yaml ] || cat >admin.yaml <<END
apiVersion: v1
kind: Config
current-context: admin
contexts: [{ name: admin, context: { cluster: kubernetes, user: admin } }]
clusters: [{ name: kubernetes, cluster: { server: "https://${1:-127.0.0.1}:6443", certificate-authority: ca.crt } }]
users: [{ name: admin, user: { client-certificate: admin.pem, client-key: admin.pem } }]
END
printf 'Wrote the secrets to %s. For kubectl, use --kubeconfig %s/admin.yaml\n' "$directory" "$directory"
printf 'If etcd requires TLS, give the token in %s/etcd.token the role proxy. See docs/kubernetes.md.\n' "$directory"
