import type { NamedFiles } from '../../protocol/api/named-files.ts';
import type { PublishedView } from '../../protocol/api/view.ts';
import type { Holds } from '../../protocol/options/option-spec.ts';
import type { OptionKey, SchedulerOptions } from '../../protocol/options/options.ts';
import type { AdoptionNote } from '../setup/adoption-note.ts';
import type { Setup } from '../setup/setup.ts';

/** What runs the scheduler: systemd, Marathon or DC/OS. No method changes anything. Only a {@link Step} does. */
export interface Platform {
  /** Compares the directory with what is installed. Rejects if that cannot be read (rule E7). */
  inspect(wanted: Wanted): Promise<SchedulerService>;
  /** Looks at what runs now. A failure to look is a `silent` sighting with its cause. */
  look(): Promise<Sighting>;
  /** Whether the scheduler of the last look knows this token, or `null` if it does not tell. */
  accepts(token: string): Promise<boolean | null>;
  /** One of our commands that reaches the scheduler of the last look. */
  command(...words: readonly string[]): { readonly run: readonly string[]; readonly typed: string };
}

/** The directory, with the options of this start. */
export interface Wanted extends Setup {
  /** Of the order key, or `null` if the directory does not hold it. */
  readonly fingerprint: string | null;
  /** The directory's files by option, as a scheduler that has them would show them. */
  readonly digests: Readonly<Record<string, { readonly name: string; readonly digest: string }>>;
  /** The text of each file that this start adds to the directory, by name. They do not exist before its steps run. */
  readonly newFiles: Settings;
  /** Present if `init --adopt` has written the directory. */
  readonly adoption?: AdoptionNote | undefined;
}

/** It is safe to repeat, and after any step, a new inspection finds the ones that remain. */
export interface Step {
  /** Has no secret. */
  readonly text: string;
  /** Set if it changes the operator's own files. Any other step is a detail. */
  readonly editsDirectory?: true;
  run(): Promise<void>;
}

/** The values that define a service, by name. */
export type Settings = Readonly<Record<string, string>>;

export interface Change {
  readonly name: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** A change, with what its name means on its platform. */
export interface ServiceChange extends Change {
  /** The scheduler's option that it sets, if there is one. */
  readonly option: OptionKey | undefined;
  readonly holds: Holds | undefined;
}

/** One way in which a process differs from the one that would be started now. */
export type Difference =
  | ({ readonly kind: 'value' } & Change)
  /** @param name as the options name it */
  | { readonly kind: 'file'; readonly name: string }
  | {
      readonly kind: 'token';
      readonly name: string;
      readonly role: string;
      readonly change: 'added' | 'removed';
    }
  | { readonly kind: 'user'; readonly user: string }
  | { readonly kind: 'build'; readonly before: string; readonly after: string }
  | { readonly kind: 'unit' | 'interrupted' | 'stopped' | 'failed' | 'uninstalled' | 'living-writer' };

/** A scheduler or a proxy: how it differs from the directory, and the steps among which a plan chooses. */
export interface Service {
  readonly name: string;
  readonly changes: readonly ServiceChange[];
  /** Other differences that a running process does not pick up. */
  readonly outdated: readonly Difference[];
  /** The differences that it picks up once `prepare` has run. */
  readonly live?: readonly Difference[];
  /** Why the new process could not run. */
  readonly problems: readonly string[];
  readonly notes: readonly string[];
  /** What is missing and needs no restart, or has to precede it. */
  readonly prepare: readonly Step[];
  /** Replaces the process, or starts the first. */
  readonly restart: readonly Step[];
  /** For when the process has been seen to work. */
  readonly tidy: readonly Step[];
  /** Restarts with the former values, and the present files. */
  readonly revert: readonly Step[];
  /** Restarts with the former unit of systemd. Returns no step if the unit has not changed. */
  readonly revertUnit?: (exit: Exit) => readonly Step[];
}

export interface SchedulerService extends Service {
  /** `null` before the first start. */
  readonly installed: {
    /** `null` if release 0.6, or something other than `start`, has installed it. */
    readonly fingerprint: string | null;
    /** `null` if no scheduler would accept them. */
    readonly options: SchedulerOptions | null;
  } | null;
  /** Whether a cluster's state is stored, or `null` if that cannot be seen from here. */
  readonly hasState: boolean | null;
  /** The build that a new process has, or `null` if an image decides. */
  readonly build: string | null;
  /** How the operator copies the files to the agents, or `null` if the steps deliver them. */
  readonly copyLines: readonly string[] | null;
  /** Where those lines put the files. */
  readonly agentFolder?: string | undefined;
  /** The backup locations that are known to be out of reach. */
  readonly absentLocations: readonly string[];
  /** The ID of an app that already runs schedulers of this name, if the service itself does not exist. */
  readonly twin?: string | undefined;
  /**
   * Removes the service, or puts back the one that it has replaced. Absent if the platform does not start a scheduler
   * again that has refused to act.
   */
  readonly withdraw?: readonly Step[];
  readonly fallback?: Fallback | undefined;
}

export type WayBack = Pick<Service, 'changes' | 'revert'>;

/** Keeps the installed values until their successors have been seen to work. */
export interface Fallback {
  /** The way back to the values that an interrupted start has saved, if there are any. */
  readonly saved: WayBack | null;
  readonly save: Step;
  readonly forget: Step;
}

export interface Exit {
  /** `null` if the process was killed, or never ran. */
  readonly code: number | null;
  /** What is known of the cause, and where to read more. */
  readonly report: string;
  /** Set if the platform has launched no process with these values. */
  readonly unlaunched?: {
    /** The folder that an agent lacks, if that is the cause. */
    readonly missingPath: string | null;
  };
}

export interface Answer {
  readonly state: 'answers';
  readonly view: PublishedView;
  /** The files of each task that could be asked directly, by host. A standby's are only here. */
  readonly tasks: ReadonlyMap<string, NamedFiles>;
  readonly notes: readonly string[];
  /** Why no successor may run for a while if this scheduler is ended, and what helps. */
  readonly restartRisk?: string;
}

/** It runs or is being started, and no scheduler with the installed values answers. */
export interface Silence extends Pick<Answer, 'restartRisk'> {
  readonly state: 'silent';
  readonly why: string;
}

export type Sighting =
  | Answer
  | { readonly state: 'stopped' }
  | Silence
  /** @param isFinal whether it is useless to wait for the platform's next try */
  | { readonly state: 'failed'; readonly exit: Exit; readonly isFinal: boolean };
