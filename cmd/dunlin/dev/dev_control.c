/* cmd/dunlin/dev/dev_control.c: see the header. */
#include "cmd/dunlin/dev/dev_control.h"

#include "base/alloc.h"
#include "base/assert.h"
#include "cmd/args.h"

#include <errno.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

/* Each is one packet. */
struct request {
    uint8_t verb;
    char name[63];
};

struct reply {
    uint8_t status;
    char text[1023];
};

static socklen_t socket_address(uint32_t port, struct sockaddr_un *out)
{
    *out = (struct sockaddr_un){.sun_family = AF_UNIX};
    int len = snprintf(out->sun_path + 1, sizeof out->sun_path - 1, "dunlin-dev-%u", port);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)len);
}

static bool is_same_user(int fd)
{
    struct ucred other;
    socklen_t len = sizeof other;
    return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &other, &len) == 0 && other.uid == geteuid();
}

/* ---- the caller ---- */

static int exchange(int fd, uint32_t port, const struct request *request)
{
    struct sockaddr_un address;
    struct reply reply;
    const struct timeval patience = {.tv_sec = DEV_CALL_MS_MAX / 1000 + 10};
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &patience, sizeof patience);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    socklen_t len = socket_address(port, &address);
    if (connect(fd, (const struct sockaddr *)(const void *)&address, len) != 0)
        return args_fail(EXIT_UNAVAILABLE,
                         "dev: no dunlin dev runs on this machine with port %u; start one, or give "
                         "the --port that it was started with",
                         port);
    if (!is_same_user(fd))
        return args_fail(EXIT_REFUSED,
                         "dev: the dunlin dev with port %u belongs to another user; run this "
                         "command as that user",
                         port);
    ssize_t got = send(fd, request, sizeof *request, MSG_NOSIGNAL);
    if (got > 0) {
        do
            got = recv(fd, &reply, sizeof reply, 0);
        while (got < 0 && errno == EINTR);
    }
    if (got != sizeof reply)
        return args_fail(EXIT_UNKNOWN,
                         "dev: the dunlin dev with port %u did not reply; look at its terminal",
                         port);
    reply.text[sizeof reply.text - 1] = '\0';
    if (reply.status != EXIT_FINE) return args_fail(reply.status, "dev: %s", reply.text);
    puts(reply.text);
    return EXIT_FINE;
}

int dev_control_call(uint32_t port, enum dev_verb verb, const char *name)
{
    struct request request = {.verb = (uint8_t)verb};
    (void)snprintf(request.name, sizeof request.name, "%s", name); /* no peer's name is cut */
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
    if (fd < 0) return args_fail(EXIT_SYSTEM, "dev: cannot make a socket: %s", strerror(errno));
    int status = exchange(fd, port, &request);
    (void)close(fd);
    return status;
}

/* ---- the cluster's end ---- */

static void on_call_closed(uv_handle_t *handle)
{
    dun_free(handle->data);
}

static void end_call(struct dev_call *call)
{
    call->control->calls[call->slot] = NULL;
    uv_close((uv_handle_t *)&call->poll, on_call_closed);
    (void)close(call->fd);
}

void dev_control_reply(struct dev_call *call, int status, const char *fmt, ...)
{
    struct reply reply = {.status = (uint8_t)status};
    va_list args;
    va_start(args, fmt);
    (void)vsnprintf(reply.text, sizeof reply.text, fmt, args);
    va_end(args);
    (void)send(call->fd, &reply, sizeof reply, MSG_NOSIGNAL); /* the caller may have left */
    end_call(call);
}

static void on_request(uv_poll_t *poll, int status, int events)
{
    struct dev_call *call = poll->data;
    struct request request;
    (void)status;
    (void)events;
    ssize_t got = recv(call->fd, &request, sizeof request, MSG_TRUNC);
    if (got < 0 && errno == EAGAIN) return;
    (void)uv_poll_stop(poll);
    if (got != sizeof request || request.verb >= DEV_VERBS) {
        dev_control_reply(call, EXIT_REFUSED, "the cluster runs another version of dunlin");
        return;
    }
    request.name[sizeof request.name - 1] = '\0';
    call->control->on_call(call->control->ctx, call, (enum dev_verb)request.verb, request.name);
}

static void on_connection(uv_poll_t *poll, int status, int events)
{
    struct dev_control *control = poll->data;
    (void)status;
    (void)events;
    int fd = accept4(control->fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) return;
    uint32_t slot = 0;
    while (slot < DEV_CALLS_MAX && control->calls[slot] != NULL)
        slot++;
    if (slot == DEV_CALLS_MAX || !is_same_user(fd)) {
        (void)fprintf(stderr, "dunlin: refused a request: %s\n",
                      is_same_user(fd) ? "too many are waiting" : "it came from another user");
        (void)close(fd);
        return;
    }
    struct dev_call *call = dun_calloc(1, sizeof *call);
    *call = (struct dev_call){.control = control, .fd = fd, .slot = slot};
    control->calls[slot] = call;
    int rc = uv_poll_init(poll->loop, &call->poll, fd);
    call->poll.data = call;
    if (rc == 0) rc = uv_poll_start(&call->poll, UV_READABLE, on_request);
    DUN_ASSERT(rc == 0);
}

int dev_control_listen(struct dev_control *control, uv_loop_t *loop, uint32_t port)
{
    struct sockaddr_un address;
    socklen_t len = socket_address(port, &address);
    int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || bind(fd, (const struct sockaddr *)(const void *)&address, len) != 0 ||
        listen(fd, DEV_CALLS_MAX) != 0) {
        int error = errno;
        if (fd >= 0) (void)close(fd);
        if (error == EADDRINUSE)
            return args_fail(EXIT_SYSTEM,
                             "dev: another dunlin dev runs with port %u; stop it, or use another "
                             "--port",
                             port);
        return args_fail(EXIT_SYSTEM, "dev: cannot listen for requests: %s", strerror(error));
    }
    control->fd = fd;
    int rc = uv_poll_init(loop, &control->poll, fd);
    control->poll.data = control;
    if (rc == 0) rc = uv_poll_start(&control->poll, UV_READABLE, on_connection);
    DUN_ASSERT(rc == 0);
    return EXIT_FINE;
}

void dev_control_close(struct dev_control *control)
{
    for (uint32_t i = 0; i < DEV_CALLS_MAX; i++)
        if (control->calls[i] != NULL) end_call(control->calls[i]);
    uv_close((uv_handle_t *)&control->poll, NULL);
    (void)close(control->fd);
}
