import type { Command } from 'commander';
import { quote } from '../../base/shell-quote.ts';
import { FOLLOWER_FILE, UNIT_STATE_DIR } from '../../protocol/options/follower-options.ts';
import { packagedFile } from '../../runtime/machine/installation.ts';
import { dcosMode } from '../common/dcos-mode.ts';

/* Together these take a kubeadm admin, who has no manual at hand, from the first backup to an undo and a restore. */

/** The unit names it too. */
const DIRECTORY = '/etc/etcd-backup';
const UNIT = 'examples/follower/etcd-mesos-follower.service';
const ENDPOINT = 'https://127.0.0.1:2379';
const SUMMARY_HELP = `etcd-mesos backup log --summary --from '1h ago' --config ${DIRECTORY}`;

const EXAMPLES = {
  follow: () => `
Example for kubeadm and an existing S3 bucket, as root. Make a directory and a key.
Keep a copy of the key elsewhere, because no backup can be read without it:
  mkdir -m 700 ${DIRECTORY} &&
    openssl rand -hex 32 >${DIRECTORY}/archive.key

Write ${DIRECTORY}/s3.credentials, as a service lacks your AWS login:
  aws_access_key_id = YOUR_KEY_ID
  aws_secret_access_key = YOUR_SECRET

Write ${DIRECTORY}/${FOLLOWER_FILE}. For Amazon S3, omit archive-s3-endpoint and
archive-s3-path-style:
  {
    "endpoints": "${ENDPOINT}",
    "cacert": "/etc/kubernetes/pki/etcd/ca.crt",
    "cert": "/etc/kubernetes/pki/etcd/healthcheck-client.crt",
    "key": "/etc/kubernetes/pki/etcd/healthcheck-client.key",
    "state-dir": "${UNIT_STATE_DIR}",
    "archive": "s3://bucket/etcd",
    "archive-key-file": "archive.key",
    "archive-s3-endpoint": "https://s3.example.com:9000",
    "archive-s3-path-style": true,
    "archive-s3-credentials-file": "s3.credentials"
  }

Try it, until you press Ctrl-C:
  etcd-mesos backup follow --config ${DIRECTORY}

Run it as a service, which needs a symbolic link to etcd-mesos in /usr/local/bin:
  cp ${quote(packagedFile(UNIT) ?? UNIT)} /etc/systemd/system
  systemctl enable --now etcd-mesos-follower

After a few seconds, this shows the first backup:
  etcd-mesos backup status --config ${DIRECTORY}

To bring back what was deleted, see backup undo --help.`,

  log: () => `
Example: find a deletion, and get the command that undoes it:
  ${SUMMARY_HELP}

Or find what has changed the Deployment web, and which program did it:
  etcd-mesos backup log --edits deployment/web -n shop --from '1d ago' \\
    --values --config ${DIRECTORY}`,

  get: () => `
Example: show the Deployment web of the namespace shop as it was yesterday:
  etcd-mesos backup get deployment/web -n shop --at '1d ago' -o yaml \\
    --config ${DIRECTORY}`,

  undo: () => `
Example: bring back the ConfigMap flags of the namespace shop, as it was when it
was last deleted:
  etcd-mesos backup undo --object cm/shop/flags \\
    --config ${DIRECTORY} --endpoints ${ENDPOINT}

Or find a deletion or an edit, and run the undo that this command prints:
  ${SUMMARY_HELP}

A backup follower's directory supplies the archive, its key and credentials, and
the certificate for the same --endpoints. On Mesos, omit --endpoints.`,

  restore: () => `
Example for kubeadm, which discards all later writes. First stop the control plane
on all hosts, by moving its manifests away. Then give each host the same revision
from backup list or backup log, and the names and URLs from its etcd.yaml:
  mv /var/lib/etcd/member /var/lib/etcd-replaced-$(date +%s)
  etcd-mesos restore --config ${DIRECTORY} --to 554 \\
    --data-dir /var/lib/etcd --name cp1 \\
    --initial-advertise-peer-urls https://10.0.0.1:2380 \\
    --initial-cluster cp1=https://10.0.0.1:2380`,
} as const;

/** `dcos etcd` has no backup follower, so it shows none of them. */
export function addFollowerExample(command: Command, name: keyof typeof EXAMPLES): Command {
  return dcosMode() === null ? command.addHelpText('after', EXAMPLES[name]) : command;
}
