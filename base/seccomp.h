/* base/seccomp.h: lets a program run under a seccomp filter that is older than its glibc.
 * The filters of older container runtimes and service managers answer EPERM to the system calls
 * that they do not know. glibc tries the new call first, such as clone3 for a thread or faccessat2
 * for faccessat(), and falls back to the old one only on ENOSYS. */
#ifndef DUN_BASE_SECCOMP_H
#define DUN_BASE_SECCOMP_H

/* Call it in main() before any thread starts. Under such a filter, and only there, it adds a filter
 * that refuses the new calls with ENOSYS. Nothing that was forbidden becomes allowed. */
void dun_seccomp_adapt(void);

#endif
