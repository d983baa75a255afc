"""Runs a command at a terminal, types the first argument at each question, and prints what the terminal shows."""

import contextlib
import os
import pty
import sys

reply, command = sys.argv[1], sys.argv[2:]
child, terminal = pty.fork()
if child == 0:
    os.execv(command[0], command)
shown, replies = b"", 0
# Linux reports the end of a terminal as an error.
with contextlib.suppress(OSError):
    while chunk := os.read(terminal, 4096):
        shown += chunk
        if shown.count(b"[y/N]") > replies:
            replies += 1
            os.write(terminal, f"{reply}\n".encode())
sys.stdout.buffer.write(shown)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
