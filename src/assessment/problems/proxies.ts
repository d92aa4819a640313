import { row } from '../problem-row.ts';

export const PROXY_PROBLEMS = {
  // Anyone who reaches the API can claim these, so they are not grave.
  'proxy-cut-off': row('warning', 'service', 'ProxyCutOff', {
    meaning: 'A proxy [is not ready](proxy.md#monitor-it), so its clients are not served.',
    remedy: 'Check its token, its socket, and its way to each member’s client and supervisor port.',
    next: { advice: 'To see why, run this on the proxy’s host:', command: 'proxy status' },
  }),
  'proxy-locked-out': row('warning', 'service', 'ProxyCutOff', {
    meaning:
      'etcd refuses a proxy’s clients, because [its user](authentication.md#etcd) is missing or has no role with a permission.',
    remedy: 'Create that user with `etcdctl user add`, and give it a role with `etcdctl user grant-role`.',
    next: { advice: 'To see the commands, run this on the proxy’s host:', command: 'proxy status' },
  }),
};
