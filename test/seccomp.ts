import { machine } from 'node:os';
import { findProgram } from './needs.ts';

/** The numbers of `prctl`, and of `statx`, which is the newest system call that DC/OS allows. */
const CALLS = new Map([
  ['x86_64', { prctl: 157, statx: 332 }],
  ['aarch64', { prctl: 167, statx: 291 }],
]).get(machine());

/** Every Debian system has Perl. This filter shares no code with the product's seccomp shim. */
const SCRIPT = `
  my ($allow, $eperm) = (0x7fff0000, 0x00050001);
  my $rules = pack '(SCCL)*', 0x20, 0, 0, 0, 0x25, 1, 0, ${CALLS?.statx}, 6, 0, 0, $allow, 6, 0, 0, $eperm;
  my $program = pack 'Sx6P', 4, $rules;
  syscall(${CALLS?.prctl}, 38, 1, 0, 0, 0) == 0 && syscall(${CALLS?.prctl}, 22, 2, $program) == 0 or die "prctl: $!";
  exec { $ARGV[0] } @ARGV or die "$ARGV[0]: $!";`;

const perl = findProgram('perl');

/** Runs the command that follows it as DC/OS does: every system call that is newer than its profile fails with EPERM. */
export const UNDER_SECCOMP = [perl ?? 'perl', '-e', SCRIPT, '--'] as const;

/** The arguments for `skipUnless`. */
export const HAS_SECCOMP = [perl !== null && CALLS !== undefined, 'Perl, on x86-64 or arm64'] as const;
