"""Runs jobs in daemon threads, which end when no job is left.

The standard pool delays the program's exit, and refuses work once the main thread has ended.
"""

import _thread
import threading
import traceback
from collections import deque
from collections.abc import Callable

THREADS_MAX = 256


def start_thread(job: Callable[[], object]) -> None:
    """Unlike Thread.start(), this takes no lock and does not wait, so it is safe in a signal's handler."""
    try:
        _thread.start_new_thread(job, ())
    except RuntimeError:  # Python starts no thread while it exits, yet an atexit handler may publish.
        job()


class Pool:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._jobs: deque[Callable[[], None]] = deque()
        self._count = 0

    def run(self, job: Callable[[], None], here: bool = False) -> None:
        """With `here`, the present thread joins the pool instead of a new one."""
        with self._lock:
            self._jobs.append(job)
            if self._count == THREADS_MAX:
                return
            self._count += 1
        if here:
            self._work()
        else:
            start_thread(self._work)

    def _work(self) -> None:
        while True:
            with self._lock:
                if not self._jobs:
                    self._count -= 1
                    return
                job = self._jobs.popleft()
            try:
                job()
            except Exception:  # The thread must go on, because no other may be left for the waiting jobs.
                traceback.print_exc()
