import { openByDefaultWarnings } from '../../framework/view/published-tls.ts';
import { userWarningsOf } from '../../framework/view/user-warnings.ts';
import type { SchedulerOptions } from '../../protocol/options/options.ts';
import { unchosenForCluster } from '../../protocol/options/unchosen.ts';
import { openDefaultWarnings } from '../../runtime/open-defaults.ts';
import { type Judged, judged } from './check-line.ts';
import { type Installed, seatsIn, usersIn } from './check-update.ts';
import { isRescue } from './older-members.ts';

/** What no option has chosen keeps a new cluster from being made, and is a warning for any other (rules D1 and D2). */
export function judgeChoices(options: SchedulerOptions, { mesos, record }: Installed): readonly Judged[] {
  // The state may be on another host, so only Mesos can show that there is no cluster.
  const isNew = mesos !== null && record === null && seatsIn({ mesos, record }).length === 0;
  if (isNew && !isRescue(options)) {
    // The members' etcd has its own line.
    const missing = unchosenForCluster(options, { etcdVersion: null });
    return missing.map(({ message, hint }) => judged('failed', message, hint));
  }

  const ofTls = mesos === null ? [] : openByDefaultWarnings({ record }, mesos.config.spec);
  const ofUser = userWarningsOf(usersIn({ mesos, record }), options.user ?? undefined);
  return [...ofTls, ...ofUser, ...openDefaultWarnings(options)].map(({ message }) =>
    judged('warning', message),
  );
}
