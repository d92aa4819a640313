# Sourced by the other scripts: installs what they need on a Debian with only sh and apt. After `prepare`, PATH has a
# node that is new enough, etcd and etcdctl, and node_modules/ has the locked packages. If this is not possible,
# `prepare` prints the command to run and exits with 1.
# shellcheck shell=sh

root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"

# npm exports its settings to scripts. A user's `engine-strict` would stop an old Node.js from installing the newer toolchain,
# and the others would make the installations below install less than the build needs.
unset npm_config_engine_strict npm_config_dry_run npm_config_omit npm_config_production NODE_ENV

toolchain=.cache/toolchain
# All versions are defined in package.json.
node_pinned=$(sed -n 's/^ *"node": "\([0-9][0-9.]*\)".*/\1/p' package.json)
npm_pinned=$(sed -n 's/^ *"packageManager": "npm@\([0-9.]*\)".*/\1/p' package.json)
node_floor=$(sed -n 's/^ *"version": ">=\([0-9.]*\)".*/\1/p' package.json)

mkdir -p .cache

prepare() {
  lacking=
  note_lacking npm npm
  note_lacking etcd-server etcd
  note_lacking etcd-client etcdctl
  note_lacking util-linux setpriv
  note_lacking ca-certificates /etc/ssl/certs/ca-certificates.crt
  locked install_basics
}

# A machine that has npm needs neither root nor apt for this.
prepare_without_etcd() {
  lacking=
  note_lacking 'npm ca-certificates' npm
  locked install_basics
}

install_basics() {
  install_lacking || exit 1
  PATH="$root/$toolchain/node_modules/.bin:$PATH"
  export PATH
  prepare_node
}

# locked COMMAND...: if two of these scripts run at once, the second one waits, then finds everything installed.
locked() {
  if has flock; then exec 9>.cache/lock && flock 9; fi
  "$@"
  exec 9>&-
}

# Installs the node that package-lock.json names, and the locked packages.
prepare_node() {
  install_node
  install_modules
  PATH="$root/node_modules/.bin:$PATH"
  export PATH
}

say() { printf '%s\n' "$*" >&2; }
fail() { say "$*"; exit 1; }

# --- Debian's packages ------------------------------------------------------------------------------------------

# has NAME: whether this program is in PATH, or this absolute path exists.
has() {
  case $1 in
  /*) [ -e "$1" ] ;;
  *) command -v "$1" >/dev/null 2>&1 ;;
  esac
}

# note_lacking PACKAGE NAME: adds the package to $lacking unless the machine has NAME.
note_lacking() { has "$2" || lacking="${lacking:+$lacking }$1"; }

# Installs the packages in $lacking. If that is not possible, prints the command to run and returns 1.
install_lacking() {
  [ -n "$lacking" ] || return 0
  line="apt-get update && apt-get install -y --no-install-recommends $lacking"
  if ! has apt-get; then
    say "Missing Debian packages: $lacking, and there is no apt-get. Install the same programs in another way, then run this again."
    return 1
  elif [ "$(id -u)" = 0 ]; then
    as_root=
  elif has sudo && sudo -n true 2>/dev/null; then
    as_root='sudo -n'
  else
    say "Missing Debian packages: $lacking. Run this command, then run this again:"
    say "  su -c '$line'"
    return 1
  fi
  say "Installing $lacking"
  log=.cache/apt.log
  # Debian starts these servers on their default ports, now and at every boot. One that was there before is left alone.
  services=
  case " $lacking " in *' etcd-server '*) has /etc/init.d/etcd || services=etcd ;; esac
  case " $lacking " in *' prometheus '*) has /etc/init.d/prometheus || services="$services prometheus" ;; esac
  case " $lacking " in *' postgresql '*) has /etc/init.d/postgresql || services="$services postgresql" ;; esac
  # $as_root and $lacking must be split into words. Services started by a package must not inherit the lock.
  # shellcheck disable=SC2086
  {
    $as_root env DEBIAN_FRONTEND=noninteractive apt-get update >"$log" 2>&1 &&
      $as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y --no-install-recommends $lacking >>"$log" 2>&1
  } 9>&- || {
    tail -n 20 "$log" >&2
    say "apt-get could not install $lacking; see $log. Run this again after this command has succeeded:"
    say "  $line"
    return 1
  }
  for service in $services; do
    # shellcheck disable=SC2086
    { $as_root invoke-rc.d "$service" stop && $as_root update-rc.d "$service" disable; } >>"$log" 2>&1 9>&- || true
  done
}

# --- node and npm -----------------------------------------------------------------------------------------------

# An older npm omits native optional packages under an older node, so install both first.
install_node() {
  if [ -e "$toolchain" ] && [ "$("$toolchain/node_modules/.bin/node" --version 2>&1)" != "v$node_pinned" ]; then
    rm -rf "$toolchain"
    hash -r
  fi
  if node_is_new_enough; then return 0; fi
  say "Installing node $node_pinned and npm $npm_pinned into $toolchain"
  fresh="$toolchain.$$"
  rm -rf "$fresh"
  mkdir -p "$fresh"
  # The package `node` installs its program with an install script, which newer npm versions run only if it is
  # allowed.
  printf '{"private":true,"allowScripts":{"node":true},"dependencies":{"node":"%s","npm":"%s"}}\n' \
    "$node_pinned" "$npm_pinned" >"$fresh/package.json"
  (cd "$fresh" && npm install --no-audit --no-fund --loglevel=error >install.log 2>&1) || {
    tail -n 20 "$fresh/install.log" >&2
    fail "npm could not install node $node_pinned, see $fresh/install.log."
  }
  rm -rf "$toolchain"
  mv "$fresh" "$toolchain"
  hash -r
  node_is_new_enough ||
    fail "The node installed by npm does not run here: $(command -v node) prints '$(node --version 2>&1)'."
}

node_is_new_enough() {
  version=$(node --version 2>/dev/null) || return 1
  version=${version#v}
  oldest=$(printf '%s\n%s\n' "$node_floor" "$version" | sort -V | head -n 1)
  [ "$oldest" = "$node_floor" ]
}

# --- the locked packages ----------------------------------------------------------------------------------------

install_modules() {
  stamp=$(
    {
      printf '%s %s\n' "$(node --version)" "$(uname -m)"
      sed -n '/"allowScripts"/,/}/p' package.json
      cat package-lock.json .npmrc
    } | sha256sum | cut -c 1-64
  )
  if [ "$(cat .cache/modules.stamp 2>/dev/null)" = "$stamp" ] && [ -x node_modules/.bin/node ]; then return 0; fi
  say 'Installing the packages of package-lock.json'
  rm -f .cache/modules.stamp
  npm ci --no-audit --no-fund --loglevel=error >.cache/npm-ci.log 2>&1 || {
    tail -n 20 .cache/npm-ci.log >&2
    fail 'npm ci failed, see .cache/npm-ci.log.'
  }
  printf '%s\n' "$stamp" >.cache/modules.stamp
}

build() {
  node scripts/build.ts >.cache/build.log || {
    cat .cache/build.log >&2
    fail 'The build failed.'
  }
}
