/* base/thread.h: what happens when the host refuses a thread.
 * That is a limit of the host and no bug of ours, so it gets a message with a remedy. */
#ifndef DUN_BASE_THREAD_H
#define DUN_BASE_THREAD_H

#include <stdbool.h>

/* Takes the result of pthread_create() or uv_thread_create(). If that is an error, this ends the
 * process with status 71. @purpose completes "cannot start a thread for". */
void dun_thread_require(int result, const char *purpose);

/* The same for a caller that can do without the thread: it warns on stderr, at most once a minute,
 * and returns false. */
bool dun_thread_started(int result, const char *purpose);

#endif
