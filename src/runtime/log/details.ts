/* A command prints its result and the next step. Its renderer marks everything else as detail, which `--verbose` shows. */

let isWanted = false;

export function wantDetails(isVerbose: boolean): void {
  isWanted = isVerbose;
}

export const wantsDetails = (): boolean => isWanted;

/** Marks lines as detail: returns them with `--verbose`, and none otherwise. */
export function details<Line>(lines: readonly Line[]): readonly Line[] {
  return isWanted ? lines : [];
}
