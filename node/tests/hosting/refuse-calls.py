"""Runs a program under a seccomp filter that imitates a host: refuse-calls.py NAME,NAME PROGRAM [ARGUMENT ...]"""

import ctypes
import errno
import os
import platform
import struct
import sys

IS_ARM = platform.machine() == "aarch64"
CLONE_NEWUSER = 0x10000000
# The number of each call, its error, and the bits of the first argument for which it is refused (None = always).
CALLS = {
    "user_namespaces": (220 if IS_ARM else 56, errno.EPERM, CLONE_NEWUSER),
    "mount": (40 if IS_ARM else 165, errno.EACCES, None),
    "seccomp": (277 if IS_ARM else 317, errno.EPERM, None),
    "pidfd_send_signal": (424, errno.EPERM, None),
    "pidfd_open": (434, errno.EPERM, None),
    "landlock": (444, errno.ENOSYS, None),
}
LOAD, JUMP_IF_EQUAL, JUMP_IF_SET, RETURN = 0x20, 0x15, 0x45, 0x06
NUMBER, FIRST_ARGUMENT = 0, 16
ALLOW, FAIL = 0x7FFF0000, 0x00050000
PR_SET_SECCOMP, SECCOMP_MODE_FILTER, PR_SET_NO_NEW_PRIVS = 22, 2, 38

steps = []
for name in sys.argv[1].split(","):
    number, error, bits = CALLS[name]
    test = [] if bits is None else [(LOAD, 0, 0, FIRST_ARGUMENT), (JUMP_IF_SET, 0, 1, bits)]
    steps += [(LOAD, 0, 0, NUMBER), (JUMP_IF_EQUAL, 0, len(test) + 1, number), *test, (RETURN, 0, 0, FAIL | error)]
steps.append((RETURN, 0, 0, ALLOW))

code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
program = ctypes.create_string_buffer(struct.pack("HP", len(steps), ctypes.addressof(code)))
libc = ctypes.CDLL(None, use_errno=True)
for arguments in (PR_SET_NO_NEW_PRIVS, 1, 0), (PR_SET_SECCOMP, SECCOMP_MODE_FILTER, ctypes.addressof(program)):
    if libc.prctl(*map(ctypes.c_ulong, (*arguments, 0, 0))) != 0:
        sys.exit(f"prctl: {os.strerror(ctypes.get_errno())}")
os.execvp(sys.argv[2], sys.argv[2:])
