import { type Message, optionName, sentences } from '../../base/message.ts';
import { parseZooKeeperUrl } from '../../base/zookeeper-url.ts';
import { OPTION_KEYS, type OptionKey, optionSpec, type SchedulerOptions } from './options.ts';

/* The options that need care when one scheduler replaces another. */

export const isProgramOption = (name: string): boolean => /-(command|binary)$/.test(name);
export const isFileOption = (name: string): boolean => name.endsWith('-file') || isProgramOption(name);
export const FILE_KEYS: readonly OptionKey[] = OPTION_KEYS.filter((key) =>
  isFileOption(optionSpec(key).name),
);

/** Whether the file may hold an order, archive or CA key, whose last copy it could be. */
export const isKeyOption = (name: string): boolean =>
  OPTION_KEYS.map(optionSpec).some((spec) => spec.name === name && spec.holds === 'key');

/** With one of these, a scheduler that loses its state later would act without being asked to. */
export const ONE_START_KEYS = ['bootstrap', 'takeOverEpoch', 'restoreWithNewCa'] as const;

export function oneStartFlagsOf(options: SchedulerOptions): readonly string[] {
  return ONE_START_KEYS.filter((key) => options[key] !== optionSpec(key).initial).map(
    (key) => `--${optionSpec(key).name}=${options[key]}`,
  );
}

/** Names the changes with which the scheduler of a cluster that has members does not start. */
export function forbiddenChanges(before: SchedulerOptions, after: SchedulerOptions): readonly Message[] {
  const fixed = (options: SchedulerOptions): SchedulerOptions => ({
    ...options,
    // ZooKeeper's servers may change.
    zkState: parseZooKeeperUrl(options.zkState ?? '')?.path ?? null,
  });
  const old = fixed(before);
  const wanted = fixed(after);
  const changed = (['storage', 'role', 'zkState'] as const).filter((key) => old[key] !== wanted[key]);
  const removed = (['orderKeyFile', 'zkAuthFile'] as const).filter(
    (key) => old[key] !== null && wanted[key] === null,
  );
  const nameOf = (key: OptionKey): Message => optionName(`--${optionSpec(key).name}`);
  return [
    ...changed.map((key) =>
      key === 'zkState' && old.zkState === null
        ? sentences`${nameOf(key)} cannot be added while the cluster’s state is in ${old.stateDir}. See docs/reference/scheduler-state.md#move-the-state-to-zookeeper`
        : sentences`${nameOf(key)} cannot be changed from ${String(old[key])} to ${String(wanted[key])}`,
    ),
    ...removed.map(
      (key) => sentences`${nameOf(key)} cannot be removed, because the cluster’s state needs it`,
    ),
  ];
}
