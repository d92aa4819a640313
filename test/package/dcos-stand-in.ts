import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { quote } from '../../src/base/shell-quote.ts';
import { writeScript } from '../runtime/artifact/fake-parts.ts';

/*
 * A `dcos` that is as unkind as version 1.2.0. For a command that it lacks, it prints its usage and exits with 0, unless a
 * flag follows. `security` needs Enterprise's plugin, and a package's command needs that package. An install asks first.
 */

const PLAIN_CONFIG = join(import.meta.dirname, '../../package/config.json');

export interface DcosStandIn {
  readonly variant: 'open' | 'enterprise';
  /** The directory of the secret store, if the CLI has the plugin for it. */
  readonly store?: string;
  /**
   * How `secrets get` prints a secret that was stored from a file, which is not known. A text secret, which is a file of
   * the store that ends in `.text`, is always framed.
   */
  readonly fileSecrets?: 'bare' | 'framed';
  /** Shell code that installs the package `$name` with the options file `$options`, which may be empty. It may call `fail`. */
  readonly install?: string;
  /** Shell code for `dcos package describe`. By default, the package is that of this checkout, without a site's defaults. */
  readonly describe?: string;
  /** Shell code for `dcos marathon app list`, `show` and `update`. By default, there is no app. */
  readonly apps?: string;
  /** What `dcos config show` knows. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Shell code for `dcos marathon app restart`. */
  readonly restart?: string;
  /** Shell code for `dcos marathon app remove`. */
  readonly remove?: string;
  /** Shell code for `dcos etcd` and `dcos kubectl`. */
  readonly etcd?: string;
  readonly kubectl?: string;
}

/** Writes `dcos` into the folder. It adds each change to the file `changes` there, and fails while `logged-out` exists. */
export async function writeDcos(folder: string, standIn: DcosStandIn): Promise<void> {
  const { variant, store = '', install = ':', restart = ':', etcd = ':', kubectl = ':' } = standIn;
  const {
    remove = ':',
    fileSecrets = 'bare',
    describe = `cat ${quote(PLAIN_CONFIG)}`,
    apps = 'echo []',
  } = standIn;
  const settings = Object.entries(standIn.settings ?? {}).map(
    ([key, value]) => `'config show ${key}') exec echo ${quote(value)} ;;`,
  );
  mkdirSync(folder, { recursive: true });
  await writeScript(
    join(folder, 'dcos'),
    `changes=${quote(join(folder, 'changes'))} store=${quote(store)}
    touch "$changes"
    fail() { echo "Error: $*" >&2; exit 1; }
    # Sends the command line, with its options file or the app on stdin, to the URL of cosmos-server.ts.
    ask_cosmos() {
      case $line in *--options=*) input=\${line#*--options=} ;; *' update '*) input=- ;; *) input=\${options:-/dev/null} ;; esac
      said=$(curl -s --noproxy '*' --fail-with-body --data-binary "@\${input%% *}" --url-query "line=$line" "$1") || fail "$said"
      printf '%s\\n' "$said"
    }
    setting() { sed -n "s/^config set $1 //p" "$changes" | tail -n 1; }
    case $1 in
    --version) printf 'dcoscli.version=1.2.0\\ndcos.variant=${variant}\\n'; exit ;;
    config | marathon | package) true ;;
    security) [ -n "$store" ] ;;
    etcd) grep -Eq '^package install(-cli)? etcd' "$changes" ;;
    kubectl) grep -Eq '^package install kubernetes( |$)' "$changes" ;;
    *) false ;;
    esac || {
      for word; do case $word in -*) fail "unknown flag: $word" ;; esac; done
      printf 'Usage:\\n    dcos [command]\\n'
      exit 0
    }
    [ ! -e ${quote(join(folder, 'logged-out'))} ] || fail 'authentication failed'
    line=$*
    case "$1 $2 $3" in
    'etcd '*) shift; export DCOS_ETCD_CONFIG="$(setting etcd.config)"; ${etcd}; exit ;;
    'kubectl '*) export DCOS_KUBECTL_KUBECONFIG="$(setting kubectl.kubeconfig)" DCOS_KUBECTL_SERVICE_NAME="$(setting kubectl.service_name)"
      ${kubectl}; exit ;;
    'config set '*) ;;
    ${settings.join('\n')}
    'marathon app restart') [ "$4" = --force ] && ${restart} || fail 'a deployment is unfinished' ;;
    'config show '*) fail "unknown config key $3" ;;
    'marathon app remove') [ "$4" = --force ] && ${remove} || fail 'a deployment is unfinished' ;;
    'marathon app list' | 'marathon app show') ${apps}; exit ;;
    'marathon app update') [ "$4" = --force ] && ${apps} || fail 'Object is not valid' ;;
    'package describe '*) ${describe}; exit ;;
    'package repo list') sed -n 's/^package repo add --index=0 \\(.*\\) /\\1: /p' "$changes"; exit ;;
    'package repo add') ! grep -q "^package repo add --index=0 $5 " "$changes" || fail 'the repository exists' ;;
    'security secrets get')
      for name; do :; done
      file=$store/$name form=${fileSecrets}
      [ ! -e "$file.text" ] || file=$file.text form=framed
      [ -e "$file" ] || fail 'no such secret'
      [ $form = framed ] || exec cat "$file"
      [ "$4" != --json ] || exec ${quote(process.execPath)} -p 'JSON.stringify({ value: fs.readFileSync(0, "utf8") })' <"$file"
      # The output looks like YAML, which would quote a text of several lines.
      if [ "$(wc -l <"$file")" -le 1 ]; then printf 'value: %s\\n\\n' "$(cat "$file")"
      else printf "value: '%s'\\n\\n" "$(sed '2,$s/^/\\n  /' "$file")"; fi
      exit ;;
    'security secrets create') [ ! -e "$store/$6" ] && [ ! -e "$store/$6.text" ] && install -D "$5" "$store/$6" || fail 'the secret exists' ;;
    'security secrets update') [ -e "$store/$6" ] && cp "$5" "$store/$6" || fail 'no such secret' ;;
    'package install '*)
      case $line in *' --cli '*) echo "package install-cli $3" >>"$changes"; exit ;; esac
      name= options= answer=
      shift
      while shift; [ $# -gt 0 ]; do
        case $1 in --options=*) options=\${1#*=} ;; --options) options=$2; shift ;; --yes) answer=yes ;; -*) ;; *) name=$1 ;; esac
      done
      line="package install $name$(echo " \${line#package install }" | sed -E "s/ $name( |$)/\\1/")"
      [ -n "$answer" ] || read -r answer
      [ "$answer" = yes ] || fail 'Continue installing? [yes/no] EOF'
      sed -En "/^package install $name( |$)/h; /^marathon app remove /h; \\$ { x; p; }" "$changes" | grep -q ^package && fail 'Package is already installed'
      echo 'This DC/OS Service is currently in preview.' >&2
      ${install} || fail 'Object is not valid' ;;
    *) fail "the stand-in does not know: $line" ;;
    esac
    echo "$line" >>"$changes"`,
  );
}
