/* cmd/dunlind/library_threads.h: reports the threads that the host refuses to NNG and librdkafka.
 * Why: without one of its threads NNG crashes or hangs, and librdkafka goes on without its brokers.
 * So the program replaces the two functions of libc by which they start threads, and sees the error
 * first. While the peer starts, that error ends it with the message of base/thread.h. */
#ifndef DUN_CMD_DUNLIND_LIBRARY_THREADS_H
#define DUN_CMD_DUNLIND_LIBRARY_THREADS_H

/* From now on a refusal is only logged: the peer has clients, and librdkafka tries again. */
void library_threads_tolerate(void);

#endif
