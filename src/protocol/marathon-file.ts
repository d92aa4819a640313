/** A cluster's directory has this file if Marathon runs its scheduler. */
export const MARATHON_FILE = 'marathon.json';
