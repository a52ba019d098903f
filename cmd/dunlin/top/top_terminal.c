/* cmd/dunlin/top/top_terminal.c: see the header. Signal handlers use the state, so it is static, and the
 * functions that they call make only async-signal-safe calls. */
#include "cmd/dunlin/top/top_terminal.h"

#include "base/assert.h"
#include "base/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <termios.h>
#include <unistd.h>

static int keyboard = -1; /* -1: keys are not read */
static struct termios usual_mode;
static volatile sig_atomic_t uses_screen, has_keys, leaving;

static void send_sequence(const char *sequence)
{
    ssize_t written = write(STDOUT_FILENO, sequence, strlen(sequence));
    (void)written; /* the terminal may be gone */
}

static void enter_screen(void)
{
    if (uses_screen) send_sequence("\033[?1049h");
}

/* Also ends a colour and turns wrapping back on, in case a picture was half drawn. */
static void restore_terminal(void)
{
    if (uses_screen) send_sequence("\033[0m\033[?7h\033[?1049l");
    if (has_keys) (void)tcsetattr(keyboard, TCSANOW, &usual_mode);
    has_keys = false;
}

/* Keys then arrive without Enter, and are not echoed. Ctrl-C and Ctrl-Z keep their meaning. */
static void take_keyboard(void)
{
    if (keyboard < 0 || has_keys) return;
    pid_t foreground = tcgetpgrp(keyboard);
    if ((foreground > 0 && foreground != getpgrp()) || tcgetattr(keyboard, &usual_mode) != 0)
        return;
    struct termios mode = usual_mode;
    mode.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    mode.c_cc[VMIN] = mode.c_cc[VTIME] = 0;
    has_keys = true; /* first, so that a signal in between restores the mode */
    (void)tcsetattr(keyboard, TCSANOW, &mode);
}

/* A signal that our caller ignores, as nohup does, stays ignored. */
static void handle_signal(int number, void (*handler)(int), int flags)
{
    struct sigaction before, action = {.sa_handler = handler, .sa_flags = flags};
    if (sigaction(number, NULL, &before) == 0 && before.sa_handler == SIG_DFL)
        (void)sigaction(number, &action, NULL);
}

static void on_leave(int number)
{
    (void)number;
    leaving = true;
}

/* SA_RESETHAND has restored the default action. */
static void on_fatal(int number)
{
    restore_terminal();
    (void)raise(number);
}

/* Likewise, and SA_NODEFER lets the signal stop us inside raise(). */
static void on_suspend(int number)
{
    int error = errno;
    restore_terminal();
    (void)raise(number);
    handle_signal(number, on_suspend, (int)SA_RESETHAND | SA_NODEFER | SA_RESTART);
    enter_screen();
    errno = error;
}

void top_terminal_open(bool screen, bool keys)
{
    static const int fatal[] = {SIGHUP, SIGQUIT, SIGABRT, SIGSEGV, SIGBUS, SIGFPE,
                                SIGILL, SIGUSR1, SIGUSR2, SIGALRM, SIGXCPU};
    const struct sigaction leave = {.sa_handler = on_leave, .sa_flags = SA_RESTART};
    (void)sigaction(SIGINT, &leave, NULL);
    (void)sigaction(SIGTERM, &leave, NULL);
    for (size_t i = 0; i < DUN_COUNT(fatal); i++)
        handle_signal(fatal[i], on_fatal, (int)SA_RESETHAND);
    handle_signal(SIGTSTP, on_suspend, (int)SA_RESETHAND | SA_NODEFER | SA_RESTART);
    /* Standard input may be a pipe that brought the API key. */
    if (keys)
        keyboard = isatty(STDIN_FILENO) ? fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                        : open("/dev/tty", O_RDONLY | O_CLOEXEC);
    take_keyboard();
    uses_screen = screen;
    enter_screen();
}

void top_terminal_close(void)
{
    (void)fflush(stdout);
    restore_terminal();
    uses_screen = false;
    if (keyboard >= 0) (void)close(keyboard);
    keyboard = -1;
}

static void read_keys(short events)
{
    char keys[64];
    ssize_t count = read(keyboard, keys, sizeof keys);
    for (ssize_t i = 0; i < count; i++)
        if (keys[i] == 'q' || keys[i] == 'Q') leaving = true;
    if ((events & (POLLHUP | POLLERR)) != 0) leaving = true; /* the terminal has gone */
}

bool top_terminal_wait(uint32_t ms)
{
    uint64_t now_ms = dun_clock_mono_ms(), end_ms = now_ms + ms;
    while (!leaving) {
        take_keyboard(); /* again after Ctrl-Z and fg */
        struct pollfd input = {.fd = has_keys ? keyboard : -1, .events = POLLIN};
        if (poll(&input, 1, (int)(end_ms - now_ms)) > 0 && has_keys) read_keys(input.revents);
        now_ms = dun_clock_mono_ms();
        if (now_ms >= end_ms) break;
    }
    return leaving;
}
