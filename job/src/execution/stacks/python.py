"""Reports the stacks of a Python process, as `stacks.rs` describes. It is loaded as `sitecustomize`."""

from __future__ import annotations

import gc
import os
import signal
import sys

# These are bound before gevent can replace them, because the reporter must be a real thread.
from _thread import get_ident, start_new_thread
from types import FrameType

DIRECTORY = os.environ["FENCEPOST_STACKS"]


def callers(frame: FrameType | None) -> list[FrameType]:
    frames = []
    while frame is not None:
        frames.append(frame)
        frame = frame.f_back
    return frames


def awaiters(coroutine: object) -> list[FrameType]:
    """Returns the frames of a suspended coroutine. Those of a running one are on its thread's stack."""
    frames: list[FrameType] = []
    while coroutine is not None and not getattr(coroutine, "cr_running", False):
        frame = getattr(coroutine, "cr_frame", None) or getattr(coroutine, "gi_frame", None)
        if frame is not None:
            frames.insert(0, frame)
        coroutine = getattr(coroutine, "cr_await", None) or getattr(coroutine, "gi_yieldfrom", None)
    return frames


def stacks() -> list[list[FrameType]]:
    """Returns the stack of each thread, task and greenlet."""
    found = [callers(frame) for thread, frame in sys._current_frames().items() if thread != get_ident()]
    task = getattr(sys.modules.get("asyncio"), "Task", ())
    greenlet = getattr(sys.modules.get("greenlet"), "greenlet", ())
    # No public function lists the tasks of an unknown loop, or any greenlets.
    for item in gc.get_objects() if task or greenlet else []:
        if issubclass(type(item), task):
            found.append(awaiters(item.get_coro()))
        elif issubclass(type(item), greenlet):
            found.append(callers(item.gr_frame))
    return found


def row(frame: FrameType) -> str:
    return f"{os.path.abspath(frame.f_code.co_filename)}\t{frame.f_lineno}\t{frame.f_code.co_name}\n"


def report() -> None:
    # An ordinary handler would not run while a driver waits in C.
    while signal.sigwait([signal.SIGURG]):
        question = f"{DIRECTORY}/{os.getpid()}.question"
        if os.path.exists(question):
            with open(question) as asked, open(asked.readline().strip(), "w", errors="replace") as answer:
                answer.write("\n".join("".join(map(row, stack)) for stack in stacks()))
            os.remove(question)


signal.signal(signal.SIGURG, lambda *_: None)
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGURG])
start_new_thread(report, ())
os.register_at_fork(after_in_child=lambda: start_new_thread(report, ()))

# The job may have a module of this name too.
sys.path.remove(DIRECTORY)
this_module = sys.modules.pop(__name__)
try:
    __import__(__name__)
except ImportError:
    sys.modules[__name__] = this_module
