import { DISASTER_DRILLS } from './disaster-drills.ts';
import type { Drill } from './drill.ts';
import type { CopyFaults } from './drill-site.ts';
import { MEMBER_DRILLS, SAFE_DRILLS } from './member-drills.ts';

/** All drills, from the mildest to the worst. */
export const DRILLS: readonly Drill<CopyFaults>[] = [...SAFE_DRILLS, ...MEMBER_DRILLS, ...DISASTER_DRILLS];
