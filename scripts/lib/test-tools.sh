# Sourced after toolchain.sh: installs the programs that suites name in test/suites.ts. Nothing here is fatal, because a
# test skips without its program.
# shellcheck shell=sh disable=SC2154

# install_tools TOOL...: exports MISSING_TOOLS, which names what could not be installed.
install_tools() {
  export MISSING_TOOLS=
  lacking=
  for tool in "$@"; do note_packages_of "$tool"; done
  install_lacking || note_missing "$lacking"
  for tool in "$@"; do
    case $tool in
    ca-tools) build_kubeadm || note_missing kubeadm ;;
    clients) install_clients || note_missing 'client libraries' ;;
    etcd) build_etcd || use_any_etcd ;;
    s3) build_s3_server || note_missing versitygw ;;
    kubernetes) build_kubernetes || note_missing Kubernetes ;;
    esac
  done
}

note_missing() { MISSING_TOOLS="${MISSING_TOOLS:+$MISSING_TOOLS, }$1"; }

note_packages_of() {
  case $1 in
  bindfs) note_lacking bindfs bindfs ;;
  ca-tools) note_lacking golang-cfssl cfssl ;;
  clients)
    note_lacking default-jdk-headless javac
    note_lacking maven mvn
    note_lacking python3-pip /usr/bin/pip3
    set -- /usr/lib/postgresql/*/bin/initdb
    note_lacking postgresql "$1"
    ;;
  debian-etcd)
    note_lacking etcd-server etcd
    note_lacking etcd-client etcdctl
    ;;
  debootstrap) if docker version >/dev/null 2>&1; then note_lacking debootstrap /usr/sbin/debootstrap; fi ;;
  etcd) note_lacking util-linux setpriv ;;
  go) note_lacking golang-go go ;;
  networking)
    note_lacking nftables /usr/sbin/nft
    note_lacking iproute2 ip
    ;;
  prometheus) note_lacking prometheus promtool ;;
  strace) note_lacking strace strace ;;
  systemd) note_lacking systemd /lib/systemd/systemd ;;
  utilities) for program in curl git jq openssl unzip zip zstd; do note_lacking $program $program; done ;;
  zookeeper) note_lacking zookeeper /usr/share/java/zookeeper.jar ;;
  esac
}

# Builds the etcd that the README installs, once, unless it is in PATH.
etcd_pinned=$(sed -n 's|.*go.etcd.io/etcd/server/v3 v\([^ ]*\).*|\1|p' docker/etcd/go.mod)
etcd_minutes=15

build_etcd() {
  folder=.cache/etcd/pinned
  if has_pinned_etcd "$folder" || has_pinned_etcd "$(dirname "$(command -v etcd)")"; then return 0; fi
  if ! has go; then
    say "etcd $etcd_pinned cannot be built, because Go is not installed."
    return 1
  fi
  say "Building etcd $etcd_pinned into $folder, which takes about two minutes"
  GOGC=400 timeout --foreground "${etcd_minutes}m" scripts/build-etcd "$folder" >.cache/etcd.log 2>&1 9>&- || {
    tail -n 3 .cache/etcd.log >&2
    say "The build of etcd failed, see .cache/etcd.log."
    return 1
  }
}

has_pinned_etcd() {
  [ -x "$1/etcdctl" ] && [ -x "$1/etcdutl" ] && "$1/etcd" --version 2>/dev/null | grep -qxF "etcd Version: $etcd_pinned"
}

use_any_etcd() {
  note_missing "etcd $etcd_pinned"
  lacking=
  note_packages_of debian-etcd
  if install_lacking; then say 'The tests use the nearest version that is installed.'; fi
}

# Builds a real S3 server for tests, once, if Go is new enough and its modules are available. The build takes
# two minutes of CPU time. If it fails, only the tests with this server are skipped.
versitygw_pinned=v1.8.0

build_s3_server() {
  folder=.cache/versitygw
  if [ -n "${VERSITYGW:-}" ] || has versitygw; then return 0; fi
  if ! has go; then
    if [ -x "$folder/versitygw" ]; then return 0; fi
    say 'Tests against a real S3 server are skipped here: Go is not installed, so it cannot be built.'
    return 1
  fi
  build_go_program github.com/versity/versitygw/cmd/versitygw "$versitygw_pinned"
}

# build_go_program PACKAGE VERSION: builds it once, into a folder of its name in .cache.
go_program_minutes=8

build_go_program() {
  program=${1##*/}
  folder=.cache/$program
  if go version -m "$folder/$program" 2>/dev/null | grep -q "${program}[[:space:]]$2"; then return 0; fi
  say "Building $program $2 into $folder"
  fresh="$root/$folder.$$"
  # The build is much faster without inlining and debug information, and with less frequent garbage collection.
  if GOBIN="$fresh" GOFLAGS=-mod=mod GOTOOLCHAIN=local CGO_ENABLED=0 GOGC=400 timeout "${go_program_minutes}m" \
    go install -trimpath -gcflags='all=-l -dwarf=false' -ldflags='-s -w' "$1@$2" >"$folder.log" 2>&1; then
    rm -rf "$folder"
    mv "$fresh" "$folder"
  else
    tail -n 3 "$folder.log" >&2
    say "Tests with $program are skipped here: the build failed, see $folder.log."
    rm -rf "$fresh"
    return 1
  fi
}

# Builds the Kubernetes programs for tests, once, unless they are in PATH or KUBERNETES_DIR. The build takes more than
# ten minutes. If it fails, the tests with Kubernetes are skipped.
kubernetes_pinned=v1.34.4

build_kubernetes() {
  [ -z "${KUBERNETES_DIR:-}" ] || return 0
  if has kube-apiserver; then return 0; fi
  export KUBERNETES_DIR="$root/.cache/kubernetes-$kubernetes_pinned"
  say "Looking for Kubernetes $kubernetes_pinned in $KUBERNETES_DIR, and building what is missing"
  {
    KUBERNETES_VERSION=$kubernetes_pinned scripts/build-kubernetes "$KUBERNETES_DIR" &&
      scripts/build-kubernetes "$KUBERNETES_DIR" coredns
  } >.cache/kubernetes.log 2>&1 || {
    tail -n 3 .cache/kubernetes.log >&2
    say 'Tests with Kubernetes are skipped here: the build failed, see .cache/kubernetes.log.'
    return 1
  }
}

build_kubeadm() {
  if has kubeadm; then return 0; fi
  folder=$root/.cache/kubeadm-$kubernetes_pinned
  say "Looking for kubeadm in $folder, and building it if it is missing"
  KUBERNETES_VERSION=$kubernetes_pinned scripts/build-kubernetes "$folder" kubeadm >.cache/kubeadm.log 2>&1 || {
    say 'Tests with kubeadm are skipped here: the build failed, see .cache/kubeadm.log.'
    return 1
  }
  export PATH="$PATH:$folder"
}

# Installs the Python and Java libraries that test/clients/programs pins, once. Go fetches its own when a test compiles.
clients_minutes=10

install_clients() {
  folder=$root/.cache/clients
  pins=test/clients/programs
  stamp=$({ /usr/bin/python3 --version && cat $pins/requirements.txt $pins/pom.xml; } | sha256sum)
  if [ "$(cat "$folder/stamp" 2>/dev/null)" = "$stamp" ]; then return 0; fi
  say "Installing Patroni, Python's etcd3 and jetcd into $folder"
  rm -rf "$folder"
  # Patroni does not run as root, so it needs the Python that every user can run.
  {
    timeout "${clients_minutes}m" /usr/bin/pip3 install --no-deps --target "$folder/python" -r $pins/requirements.txt &&
      timeout "${clients_minutes}m" mvn --batch-mode --file $pins/pom.xml -DoutputDirectory="$folder/java" \
        org.apache.maven.plugins:maven-dependency-plugin:3.6.1:copy-dependencies
  } >.cache/clients.log 2>&1 9>&- || {
    say 'Tests with real clients are skipped here: the installation failed, see .cache/clients.log.'
    return 1
  }
  printf '%s\n' "$stamp" >"$folder/stamp"
}
