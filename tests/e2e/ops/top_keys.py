#!/usr/bin/env python3
"""top_keys.py PEER_PID DUNLIN [OPTION]...: `dunlin top` on a terminal ends in every way, and restores it."""

import os
import resource
import select
import signal
import subprocess
import sys
import termios
import time
from collections.abc import Callable

PEER, DUNLIN, OPTIONS = int(sys.argv[1]), sys.argv[2], sys.argv[3:]
ENTER, LEAVE, FRAME_END = b"\033[?1049h", b"\033[?1049l", b"\033[J"


class Top:
    """The command on a pseudo-terminal, in a process group of its own so that it can be suspended."""

    def __init__(self, *more: str) -> None:
        self.master, self.slave = os.openpty()
        self.usual = termios.tcgetattr(self.slave)
        self.output = b""
        command = [DUNLIN, "top", *OPTIONS, *more]
        self.process = subprocess.Popen(command, stdin=self.slave, stdout=self.slave, process_group=0)

    def until(self, what: str, holds: Callable[[], bool], seconds: float = 20) -> None:
        end = time.monotonic() + seconds
        while not holds():
            if time.monotonic() > end:
                self.process.kill()
                sys.exit(f"not within {seconds} s: {what}; the output ends with {self.output[-200:]!r}")
            if select.select([self.master], [], [], 0.02)[0]:
                self.output += os.read(self.master, 65536)

    def has_usual_mode(self) -> bool:
        return termios.tcgetattr(self.slave) == self.usual

    def is_restored(self) -> bool:
        return self.has_usual_mode() and self.output.count(ENTER) == self.output.count(LEAVE)

    def drawn(self) -> Top:
        self.until("a picture", lambda: FRAME_END in self.output and not self.has_usual_mode())
        return self

    def ends(self, how: str, status: int, seconds: float = 20) -> None:
        self.until(f"{how} ends it", lambda: self.process.poll() is not None, seconds)
        self.until(f"{how} restores the terminal", self.is_restored)
        assert self.process.returncode == status, (how, self.process.returncode)


resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
for number in (signal.SIGHUP, signal.SIGQUIT, signal.SIGTSTP):
    signal.signal(number, signal.SIG_DFL)  # the test's runner may ignore them

for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGABRT):
    top = Top().drawn()
    top.process.send_signal(number)
    top.ends(number.name, 0 if number in (signal.SIGINT, signal.SIGTERM) else -number)

top = Top("--count", "1000")
top.until("it reads keys", lambda: not top.has_usual_mode())
os.write(top.master, b"q")
top.ends("q with --count", 0)

top = Top().drawn()
os.write(top.master, b"x")
top.process.send_signal(signal.SIGTSTP)
top.until("Ctrl-Z restores the terminal", top.is_restored)
os.waitpid(top.process.pid, os.WUNTRACED)
top.output = b""
top.process.send_signal(signal.SIGCONT)
os.write(top.drawn().master, b"q")
top.ends("q after Ctrl-Z", 0)

# A request to a frozen peer takes 4 s to fail. It is under way when no picture has come for 1.2 s.
top = Top().drawn()
os.kill(PEER, signal.SIGSTOP)
try:
    frozen = time.monotonic()
    top.until("the next request has begun", lambda: time.monotonic() > frozen + 1.2)
    os.write(top.master, b"q")
    top.ends("q beside a frozen peer", 0, seconds=2.5)
finally:
    os.kill(PEER, signal.SIGCONT)
