/* transport/link/nng/link_replaced.h: finds a function of libc that this program defines too.
 * Why: link_err.c and link_clock.c correct what NNG gets from libc, and pass the calls on. */
#ifndef DUN_TRANSPORT_LINK_REPLACED_H
#define DUN_TRANSPORT_LINK_REPLACED_H

#include <dlfcn.h>
#include <nng/nng.h>
#include <stdatomic.h>
#include <stdint.h>

/* NNG 1.6 moved its timers to the monotonic clock (its issue 1526), and its listeners survive a
 * connection that breaks during the handshake (its issue 1518). */
#define LINK_NNG_BEFORE_1_6 (NNG_MAJOR_VERSION == 1 && NNG_MINOR_VERSION < 6)

/* The address of the function @name that ours hides. @known remembers it; 0 at first. Any thread.
 */
static inline uintptr_t link_replaced(atomic_uintptr_t *known, const char *name)
{
    uintptr_t at = atomic_load_explicit(known, memory_order_relaxed);
    if (at == 0) {
        at = (uintptr_t)dlsym(RTLD_NEXT, name);
        atomic_store_explicit(known, at, memory_order_relaxed);
    }
    return at;
}

#endif
