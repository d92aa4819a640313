import { TASK_EXIT } from '../../protocol/task-exit.ts';

/*
 * Writes the seccomp shim, a static Linux program of a few hundred bytes. It lets Node.js start under a seccomp profile
 * that answers unknown system calls with EPERM. See `docs/contributing/decisions/0012-the-seccomp-shim.md`.
 *
 * `seccomp-shim PROGRAM NAME ARGUMENTS…` does this:
 *
 *     if (clone3(NULL, 0) == -EPERM) {
 *       prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
 *       prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter);
 *     }
 *     execve(argv[1], &argv[2], envp);
 *     write(2, FAILURE, sizeof FAILURE);
 *     exit(126);
 */

/** The machine code of one CPU architecture. Numbers and addresses must fit in 32 bits. */
interface Machine {
  /** The ELF header's `e_machine`. */
  readonly elfId: number;
  readonly calls: Readonly<Record<'prctl' | 'execve' | 'write' | 'exit', number>>;
  /** Makes a system call. Registers of arguments that are left out keep their values. */
  call(number: number, ...args: readonly number[]): Buffer;
  /** Runs `code` only if the last system call has returned -EPERM, which is -1. */
  ifRefused(code: Buffer): Buffer;
  /** Loads `argv[1]`, `&argv[2]` and `envp` as the first arguments. The stack holds argc, argv, NULL and envp. */
  readonly loadCommand: Buffer;
}

/** `mov` of a constant into edi, esi, edx, r10d and r8d. */
const X86_64_ARGUMENTS = [[0xbf], [0xbe], [0xba], [0x41, 0xba], [0x41, 0xb8]];

const X86_64: Machine = {
  elfId: 62,
  calls: { prctl: 157, execve: 59, write: 1, exit: 60 },
  call: (number, ...args) =>
    join(
      ...args.flatMap((value, at) => [u8(...(X86_64_ARGUMENTS[at] ?? [])), u32(value)]),
      join(u8(0xb8), u32(number)), // mov eax, number
      u8(0x0f, 0x05), // syscall
    ),
  ifRefused: (code) =>
    join(
      u8(0x83, 0xf8, 0xff), // cmp eax, -1
      join(u8(0x0f, 0x85), u32(code.length)), // jne past the code
      code,
    ),
  loadCommand: join(
    u8(0x48, 0x8b, 0x0c, 0x24), // mov rcx, [rsp]
    u8(0x48, 0x8b, 0x7c, 0x24, 16), // mov rdi, [rsp + 16]
    u8(0x48, 0x8d, 0x74, 0x24, 24), // lea rsi, [rsp + 24]
    u8(0x48, 0x8d, 0x54, 0xcc, 16), // lea rdx, [rsp + rcx * 8 + 16]
  ),
};

const AARCH64: Machine = {
  elfId: 183,
  calls: { prctl: 167, execve: 221, write: 64, exit: 93 },
  call: (number, ...args) =>
    join(
      ...args.map((value, register) => moveOnAarch64(register, value)),
      moveOnAarch64(8, number),
      u32(0xd4000001), // svc #0
    ),
  ifRefused: (code) =>
    join(
      u32(0x3100041f), // cmn w0, #1
      u32(0x54000001 + ((code.length / 4 + 1) << 5)), // b.ne past the code
      code,
    ),
  loadCommand: u32(
    0xf94003e3, // ldr x3, [sp]
    0xf9400be0, // ldr x0, [sp, #16]
    0x910063e1, // add x1, sp, #24
    0x910043e2, // add x2, sp, #16
    0x8b030c42, // add x2, x2, x3, lsl #3
  ),
};

function moveOnAarch64(register: number, value: number): Buffer {
  return u32(
    0xd2800000 + ((value & 0xffff) << 5) + register, // movz register, low half
    0xf2a00000 + ((value >>> 16) << 5) + register, // movk register, high half, lsl #16
  );
}

/** Since Linux 5.1, of 2019, new system calls have the same number on all architectures, starting with this one. */
const FIRST_CALL_OF_2019 = 424;
const CLONE3 = 435;
const ENOSYS = 38;
const SIGKILL = 9;
const PR_SET_PDEATHSIG = 1;
const PR_SET_SECCOMP = 22;
const PR_SET_NO_NEW_PRIVS = 38;
const SECCOMP_MODE_FILTER = 2;

/** The kernel runs all filters of a process. If several refuse a call, it returns the newest filter's error. */
const FILTER = [
  join(u16(0x20), u8(0, 0), u32(0)), // load the number of the call
  join(u16(0x35), u8(0, 1), u32(FIRST_CALL_OF_2019)), // if it is lower than this, skip one instruction
  join(u16(0x06), u8(0, 0), u32(0x0005_0000 + ENOSYS)), // return SECCOMP_RET_ERRNO
  join(u16(0x06), u8(0, 0), u32(0x7fff_0000)), // return SECCOMP_RET_ALLOW, which leaves it to the profile
];

const FAILURE = Buffer.from('seccomp-shim: the program is missing or cannot be executed\n');

const LOAD_ADDRESS = 0x40_0000;
const ELF_HEADER_BYTES = 64;
const SEGMENT_HEADER_BYTES = 56;
const CONTENT_ADDRESS = LOAD_ADDRESS + ELF_HEADER_BYTES + 2 * SEGMENT_HEADER_BYTES;

/** By the name that `uname -m` prints. */
const MACHINES: ReadonlyMap<string, Machine> = new Map([
  ['x86_64', X86_64],
  ['aarch64', AARCH64],
]);

export const SECCOMP_SHIMS: ReadonlyMap<string, Buffer> = new Map(
  [...MACHINES].map(([name, machine]) => [name, shimFor(machine)]),
);

/**
 * Returns a program that knows only `setpriv --pdeathsig KILL -- PROGRAM ARGUMENTS…`, or `null` for another architecture.
 * It sets the signal, and leaves the search for the program to `env`, which takes `KILL` for its own name.
 */
export function ownSetprivFor(architecture: string): Buffer | null {
  const machine = MACHINES.get(architecture);
  if (machine === undefined) return null;
  const { elfId, calls, call, ifRefused, loadCommand } = machine;
  const env = Buffer.from('/usr/bin/env\0\0\0\0');
  const exit = call(calls.exit, TASK_EXIT.cannotExecute);
  const code = join(
    call(calls.prctl, PR_SET_PDEATHSIG, SIGKILL),
    ifRefused(exit),
    loadCommand,
    call(calls.execve, CONTENT_ADDRESS),
    exit,
  );
  return executable(elfId, CONTENT_ADDRESS + env.length, join(env, code));
}

function shimFor({ elfId, calls, call, ifRefused, loadCommand }: Machine): Buffer {
  // A `struct sock_fprog`, followed by the instructions that it points to.
  const filter = join(u64(FILTER.length, CONTENT_ADDRESS + 16), ...FILTER);
  const codeAddress = CONTENT_ADDRESS + filter.length;
  const code = (failureAddress: number): Buffer =>
    join(
      call(CLONE3, 0, 0),
      ifRefused(
        join(
          call(calls.prctl, PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0),
          call(calls.prctl, PR_SET_SECCOMP, SECCOMP_MODE_FILTER, CONTENT_ADDRESS),
        ),
      ),
      loadCommand,
      call(calls.execve),
      call(calls.write, 2, failureAddress, FAILURE.length),
      call(calls.exit, TASK_EXIT.cannotExecute),
    );
  // The length of the code does not depend on the address.
  return executable(elfId, codeAddress, join(filter, code(codeAddress + code(0).length), FAILURE));
}

/** Puts the headers of a 64-bit little-endian ELF executable before `content`. */
function executable(elfId: number, entryAddress: number, content: Buffer): Buffer {
  const sizeBytes = CONTENT_ADDRESS - LOAD_ADDRESS + content.length;
  return join(
    join(Buffer.from('\x7fELF'), u8(2, 1, 1), Buffer.alloc(9)), // 64 bits, little-endian, version 1
    join(u16(2, elfId), u32(1), u64(entryAddress)), // ET_EXEC
    join(u64(ELF_HEADER_BYTES, 0), u32(0)), // segment headers follow; no sections, no flags
    u16(ELF_HEADER_BYTES, SEGMENT_HEADER_BYTES, 2, 0, 0, 0),
    // PT_LOAD maps the whole file as readable and executable, with pages of up to 64 KiB.
    join(u32(1, 0b101), u64(0, LOAD_ADDRESS, LOAD_ADDRESS, sizeBytes, sizeBytes, 0x1_0000)),
    // Without PT_GNU_STACK, older kernels would make all readable memory executable.
    join(u32(0x6474_e551, 0b110), u64(0, 0, 0, 0, 0, 16)),
    content,
  );
}

function join(...parts: readonly Buffer[]): Buffer {
  return Buffer.concat(parts);
}

function u8(...values: readonly number[]): Buffer {
  return Buffer.from(values);
}

function u16(...values: readonly number[]): Buffer {
  return join(...values.map((value) => u8(value & 0xff, value >>> 8)));
}

function u32(...values: readonly number[]): Buffer {
  return join(...values.map((value) => u16(value & 0xffff, value >>> 16)));
}

function u64(...values: readonly number[]): Buffer {
  return join(...values.map((value) => u32(value, 0)));
}
