import { row } from '../problem-row.ts';

export const PROXY_PROBLEMS = {
  // Anyone who reaches the API can claim this, so it is not grave.
  'proxy-cut-off': row('warning', 'service', 'ProxyCutOff', {
    meaning: 'A proxy [cannot reach the members](proxy.md#monitor-it), so its clients are not served.',
    remedy: 'Check its token, and its way to each member’s client and supervisor port.',
    next: { advice: 'To see why, run this on the proxy’s host:', command: 'proxy status' },
  }),
};
