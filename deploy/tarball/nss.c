/* deploy/tarball/nss.c: makes the tarball's glibc ignore the host's /etc/nsswitch.conf.
 * That file names modules that were built for the host's glibc, and are not safe to load into
 * another. "files" and "dns" are part of glibc itself. The launcher preloads this library. */
#include <nss.h>

__attribute__((constructor)) static void use_builtin_services(void)
{
    (void)__nss_configure_lookup("hosts", "files dns");
    (void)__nss_configure_lookup("services", "files");
    (void)__nss_configure_lookup("passwd", "files");
    (void)__nss_configure_lookup("group", "files");
}
