import type { OptionKind } from '../options/option-kinds.ts';
import type { Changes, Holds } from '../options/option-spec.ts';
import type { StoreCapabilities } from './capabilities.ts';

/** A kind of store that a URL selects. It has no code that connects, so that checking options loads no client. */
export interface StoreKind {
  /** With its article, as in "an S3 location". */
  readonly title: string;
  readonly example: string;
  readonly pattern: RegExp;
  /** What the options may assume. The opened store says what its server has proven. */
  readonly capabilities: StoreCapabilities;
  /** Each key is the option's name in camel case. */
  readonly options: Readonly<Record<string, PlaceOption>>;
}

/** `s3-region` is `--archive-s3-region` and `--archive-copy-s3-region`. A command also takes `--s3-region` and `--to-s3-region`. */
export interface PlaceOption {
  readonly name: string;
  readonly holds?: Holds;
  readonly kind: OptionKind<string>;
  readonly archive: PlaceTexts & { readonly command: string; readonly changes?: Changes };
  /** Without a text of its own, the copy has the archive's `whenAbsent`, and its `command` refers to the archive's. */
  readonly copy: PlaceTexts;
  /** The copy has the archive's value unless it is given its own. */
  readonly isInherited?: true;
  /** Everyone who can read the status may see the value. A drill then takes it from the scheduler. */
  readonly isPublic?: true;
  /** Equal URLs on different servers are different stores. */
  readonly namesServer?: true;
  /** Generated configurations spell this value out, so it is accepted beside another kind of store. */
  readonly usual?: string;
}

interface PlaceTexts {
  readonly about: string;
  readonly whenAbsent?: string;
  /** The help of the commands. */
  readonly command?: string;
  /** What a file holds. The DC/OS package offers a file only with this text, as a secret. */
  readonly secret?: string;
}
