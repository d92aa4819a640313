import { parseDurationMs, SECOND_MS } from '../../base/duration.ts';
import { optionName, sentences } from '../../base/message.ts';
import { contradiction, type OptionProblem } from './option-reading.ts';
import type { SchedulerOptions } from './options.ts';

/** How often our clients ping etcd. See `grpc.keepalive_time_ms` in `src/etcd/client.ts`. */
const PING_INTERVAL_MS = 10 * SECOND_MS;

/**
 * Finds options that cannot do what was meant. Earlier releases have started with them, so the scheduler only warns.
 * A command that sets up or checks a cluster refuses them.
 */
export function mistakesOf(options: SchedulerOptions): readonly OptionProblem[] {
  return [...etcdFlagMistakes(options), ...windowMistakes(options)];
}

function etcdFlagMistakes({ etcdFlags }: SchedulerOptions): readonly OptionProblem[] {
  return [...(etcdFlags ?? '').matchAll(/--([^=]+)=(\S*)/g)].flatMap(([flag, name, value = '']) => {
    const mistake = (why: string, hint: string): readonly OptionProblem[] => [
      contradiction('--etcd-flags', sentences`${optionName('--etcd-flags')} contains ${flag}: ${why}`, hint),
    ];
    if (/["'`$\\]/.test(value))
      return mistake(
        'no shell reads this value, so etcd gets its quotation marks, variables and escapes as they are',
        'Write the value itself.',
      );
    if (name === 'grpc-keepalive-min-time' && (parseDurationMs(value) ?? 0) > PING_INTERVAL_MS)
      return mistake(
        'etcd would disconnect the scheduler, which pings more often',
        `Set it to ${PING_INTERVAL_MS / SECOND_MS}s or less.`,
      );
    return [];
  });
}

function windowMistakes(options: SchedulerOptions): readonly OptionProblem[] {
  if (options.defragmentWindow === null || options.defragmentThreshold > 0) return [];
  return [
    contradiction(
      '--defragment-window',
      sentences`${optionName('--defragment-window')} has no effect without ${optionName('--defragment-threshold')}`,
      sentences`Set ${optionName('--defragment-threshold')}, for example to 50, or remove the window.`,
    ),
  ];
}
