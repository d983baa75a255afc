"""Runs a command on a system that seems to lack seccomp, as some containers do."""

import ctypes
import errno
import os
import platform
import struct
import sys

SECCOMP_CALL = {"x86_64": 317, "aarch64": 277}[platform.machine()]
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, ERRNO = 0x7FFF0000, 0x00050000
SET_SECCOMP, SET_NO_NEW_PRIVS, MODE_FILTER = 22, 38, 2

instructions = [
    (LOAD, 0, 0, 0),
    (JUMP_IF_EQUAL, 0, 1, SECCOMP_CALL),
    (RETURN, 0, 0, ERRNO | errno.ENOSYS),
    (RETURN, 0, 0, ALLOW),
]
code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *instruction) for instruction in instructions))
program = struct.pack("HP", len(instructions), ctypes.addressof(code))
libc, zero = ctypes.CDLL(None, use_errno=True), ctypes.c_ulong(0)
if libc.prctl(SET_NO_NEW_PRIVS, ctypes.c_ulong(1), zero, zero, zero) or libc.prctl(SET_SECCOMP, MODE_FILTER, program):
    sys.exit(f"cannot install the filter: {os.strerror(ctypes.get_errno())}")
os.execv(sys.argv[1], sys.argv[1:])
